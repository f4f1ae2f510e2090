/* import_state.h - the progress of an import into one cluster, stored in a file.
 *
 * The name of each put is stored before the put is sent, so an import that is killed at any moment
 * resumes with that put, and no line is written twice. The record has the size of a disk sector,
 * which a power cut leaves either old or new. */
#ifndef CMD_CHANGEAGENT_DATA_IMPORT_STATE_H
#define CMD_CHANGEAGENT_DATA_IMPORT_STATE_H

#include "client/changeagent.h"
#include "common/err.h"

#include <limits.h>

/* Zeroed is closed. */
struct import_state {
    char path[PATH_MAX];
    int fd;
    char digest[40];       /* of the file, and of what is added to its lines; at most 39 letters */
    uint64_t changes;      /* written so far */
    uint64_t line, to;     /* the last line written; the last one of the put under way, or 0 */
    struct ca_write write; /* its name */
    bool done;             /* all is written */
    char cluster[33], history[17]; /* of the log, in hex; empty in a file of an older version */
};

/* Opens, locks and reads the file of an earlier import into `cluster`. That file is `path`, or
 * `path`.`cluster` if `path` belongs to another cluster.
 * ERR_NOT_FOUND: there is none. ERR_LOCKED. ERR_CORRUPT: it is something else. ERR_IO: errno has
 * the reason. */
MUST_USE enum err import_state_open(struct import_state *state, const char *path,
                                    const char *cluster);

/* Begins an import: creates the file. ERR_IO, ERR_LOCKED. */
MUST_USE enum err import_state_create(struct import_state *state);

/* Writes the record durably; does nothing if no file is open. ERR_IO. */
MUST_USE enum err import_state_save(const struct import_state *state);
void import_state_close(struct import_state *state);

#endif
