/* import_state.h - the progress of an import into one cluster, stored in a file.
 *
 * The write id of each put is stored before the put is sent, so an import that is killed at any
 * moment resumes with that put, and no line is written twice. The file contains a single record
 * with the size of a disk sector, so a power failure cannot leave it partly written. */
#ifndef CMD_CHANGEAGENT_DATA_IMPORT_STATE_H
#define CMD_CHANGEAGENT_DATA_IMPORT_STATE_H

#include "client/changeagent.h"
#include "common/err.h"

#include <limits.h>

/* A zeroed struct is safe to close. */
struct import_state {
    char path[PATH_MAX];
    int fd;
    char digest[40];  /* the digest of the input and the added tags; at most 39 characters */
    uint64_t changes; /* the number of changes written so far */
    /* `line` is the last line written; `to` is the last line of the put in flight, or 0. */
    uint64_t line, to;
    struct ca_write write; /* the write id of the put in flight */
    bool done;             /* all lines are written */
    /* The cluster id and the history id (which changes with a restore) of the target log, in hex.
     * Both are empty if an older version wrote the file. */
    char cluster[33], history[17];
};

/* Opens, locks and reads the state file of an earlier import into `cluster`. The file is normally
 * `path`. If `path` belongs to another cluster, a dot and the cluster id are appended to the name.
 * Returns ERR_NOT_FOUND if the file is missing or empty, ERR_LOCKED if another import is using it,
 * ERR_CORRUPT if it is not a state file, or ERR_IO with errno set. */
MUST_USE enum err import_state_open(struct import_state *state, const char *path,
                                    const char *cluster);

/* Creates the state file of a new import. Returns ERR_LOCKED if another import has created or
 * locked it, or ERR_IO on a file error. */
MUST_USE enum err import_state_create(struct import_state *state);

/* Writes the record durably; does nothing if no file is open. Returns ERR_IO on failure. */
MUST_USE enum err import_state_save(const struct import_state *state);
void import_state_close(struct import_state *state);

#endif
