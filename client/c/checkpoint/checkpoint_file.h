/* checkpoint_file.h - reads the changes of a checkpoint, in the order of the log, from its file.
 *
 * Uses SQLite, which is loaded by checkpoint_file_open. The file must have been verified. */
#ifndef CLIENT_C_CHECKPOINT_CHECKPOINT_FILE_H
#define CLIENT_C_CHECKPOINT_CHECKPOINT_FILE_H

#include "client/changeagent.h"
#include "common/err.h"
#include "protocol/message_limits.h"

enum { CHECKPOINT_FILE_VERSION = 1 };

struct checkpoint_file;

/* Opens the file to read the changes with any of these tags, which are lent; none: all of them.
 * ERR_VERSION: it has another format.  ERR_CORRUPT: it is no checkpoint.
 * ERR_UNSUPPORTED: no SQLite.  ERR_NOMEM. */
MUST_USE enum err checkpoint_file_open(struct checkpoint_file **gives, const char *path,
                                       const struct texts *tags);

/* Lends a sentence about ERR_VERSION and ERR_CORRUPT. */
const char *checkpoint_file_reason(const struct checkpoint_file *file);

/* Searches for the last change that was asked for, before the first call of checkpoint_file_next.
 * ERR_BUSY: go on with another call; each reads a part of the file.  ERR_IO, ERR_CORRUPT,
 * ERR_NOMEM. */
MUST_USE enum err checkpoint_file_find_last(struct checkpoint_file *file);

/* Lends the next change until the next call; `*row` is NULL: there are no more.
 * ERR_BUSY: as above.  ERR_IO, ERR_CORRUPT, ERR_NOMEM. */
MUST_USE enum err checkpoint_file_next(struct checkpoint_file *file, const struct ca_row **row);

/* What was found: the last change that checkpoint_file_next gives; 0: there is none. */
uint64_t checkpoint_file_last_id(const struct checkpoint_file *file);

/* Reads the whole file. Returns false only if it is certain that no change has the private mark. */
bool checkpoint_file_may_be_private(const char *path);

void checkpoint_file_close(struct checkpoint_file *file); /* NULL is fine */

#endif
