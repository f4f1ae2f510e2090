/* checkpoint_file.h - reads the changes of a checkpoint, in the order of the log, from its file.
 *
 * Uses SQLite, which is loaded by checkpoint_file_open. The caller must have verified the file's
 * SHA-256. */
#ifndef CLIENT_C_CHECKPOINT_CHECKPOINT_FILE_H
#define CLIENT_C_CHECKPOINT_CHECKPOINT_FILE_H

#include "client/changeagent.h"
#include "common/err.h"
#include "protocol/message_limits.h"

enum { CHECKPOINT_FILE_VERSION = 1 };

struct checkpoint_file;

/* Opens the file to read the changes that have any of `tags`, or all changes if the list is empty.
 * `tags` is borrowed. Fails with ERR_VERSION if the file has another format version, ERR_CORRUPT if
 * it is not a checkpoint, ERR_UNSUPPORTED if SQLite is unavailable, or ERR_NOMEM. */
MUST_USE enum err checkpoint_file_open(struct checkpoint_file **gives, const char *path,
                                       const struct texts *tags);

/* Returns the explanation for ERR_VERSION or ERR_CORRUPT. The string is borrowed from `file`. */
const char *checkpoint_file_reason(const struct checkpoint_file *file);

/* Finds the last change that matches the tags. This must finish before checkpoint_file_next is
 * called. Each call reads a part of the file, and returns ERR_BUSY if another call is needed. Can
 * fail with ERR_IO, ERR_CORRUPT or ERR_NOMEM. */
MUST_USE enum err checkpoint_file_find_last(struct checkpoint_file *file);

/* Sets `*row` to the next matching change, which is valid until the next call, or to NULL at the
 * end. Returns ERR_BUSY if another call is needed to find a match. Can fail with ERR_IO,
 * ERR_CORRUPT or ERR_NOMEM. */
MUST_USE enum err checkpoint_file_next(struct checkpoint_file *file, const struct ca_row **row);

/* Returns the id that checkpoint_file_find_last has found, or 0 if no change matches. */
uint64_t checkpoint_file_last_id(const struct checkpoint_file *file);

/* Returns true if any change in the file is marked as private (private_mark.h), or if the file
 * cannot be checked. May read the whole file. */
bool checkpoint_file_may_be_private(const char *path);

void checkpoint_file_close(struct checkpoint_file *file); /* `file` may be NULL */

#endif
