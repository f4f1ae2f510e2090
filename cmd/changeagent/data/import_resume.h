/* import_resume.h - decides whether an import begins, resumes, or is already complete.
 *
 * Recorded progress is valid only for the same input and the same log. The state file is described
 * in import_state.h. Both functions return EXIT_OK, or an exit code after reporting an error. */
#ifndef CMD_CHANGEAGENT_DATA_IMPORT_RESUME_H
#define CMD_CHANGEAGENT_DATA_IMPORT_RESUME_H

#include "cmd/changeagent/data/import_state.h"

struct import_resume {
    const char *input;  /* the name of the input, for messages */
    const char *path;   /* the path of the state file; empty if the progress is not recorded */
    const char *digest; /* the digest of the input */
    bool is_new;        /* set by import_resume_open if no import into this cluster has begun */
};

/* Asks the cluster for its identity, and fills the zeroed `state` with the progress of any earlier
 * import into that cluster. If `state->done` is true afterwards, the user has been informed that
 * there is nothing to write. */
int import_resume_open(struct import_resume *resume, struct ca *ca, struct import_state *state);

/* Creates the state file of a new import. */
int import_resume_begin(const struct import_resume *resume, struct import_state *state);

#endif
