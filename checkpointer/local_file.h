/* local_file.h - what the checkpointer does with whole files of this machine.
 *
 * All functions log the path and the reason when they fail. */
#ifndef CHECKPOINTER_LOCAL_FILE_H
#define CHECKPOINTER_LOCAL_FILE_H

#include "common/bytes.h"
#include "common/err.h"

#include <sys/types.h>

enum { LOCAL_PATH_MAX = 4096 };

/* Logs errno and converts it. ERR_NOT_FOUND, ERR_NOSPACE, ERR_IO. */
enum err local_file_failed(const char *path);

/* Copies a file, which replaces the one at `to`. */
MUST_USE enum err local_file_copy(const char *from, const char *to, mode_t mode);

/* Makes the content of a file durable, or the names in a directory. */
MUST_USE enum err local_file_sync(const char *path);

/* The SHA-256 and the size of a file. ERR_NOT_FOUND is not logged. */
MUST_USE enum err local_file_sum(const char *path, uint8_t sha256[32], uint64_t *bytes);

/* Creates the directories that are missing on the way to this file. */
MUST_USE enum err local_file_make_parents(const char *path);

/* Removes a large file in parts. False: errno says why, and nothing is logged. */
bool local_file_remove(const char *path);

/* Removes all files of a directory, except the one with this name; NULL: all. Directories stay. */
void local_file_remove_others(const char *directory, const char *name);

#endif
