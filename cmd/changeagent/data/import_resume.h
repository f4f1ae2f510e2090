/* import_resume.h - decides whether an import begins, resumes, or is already complete.
 *
 * Recorded progress counts only for the same input and the same log. The file is in
 * import_state.h. Both functions return EXIT_OK, or the exit code of an error that is reported. */
#ifndef CMD_CHANGEAGENT_DATA_IMPORT_RESUME_H
#define CMD_CHANGEAGENT_DATA_IMPORT_RESUME_H

#include "cmd/changeagent/data/import_state.h"

struct import_resume {
    const char *input;  /* its name, for messages */
    const char *path;   /* of the state file; empty if the progress is not recorded */
    const char *digest; /* of the input */
    bool is_new;        /* the result: no import into this cluster has begun */
};

/* Asks the cluster for its identity, and opens the zeroed `state` for it. If `state->done` is true
 * afterwards, the user has been informed that there is nothing to write. */
int import_resume_open(struct import_resume *resume, struct ca *ca, struct import_state *state);

/* Creates the state file of a new import. */
int import_resume_begin(const struct import_resume *resume, struct import_state *state);

#endif
