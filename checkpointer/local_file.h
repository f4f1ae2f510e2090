/* local_file.h - the checkpointer's operations on whole local files.
 *
 * All functions log the path and the reason when they fail. */
#ifndef CHECKPOINTER_LOCAL_FILE_H
#define CHECKPOINTER_LOCAL_FILE_H

#include "common/bytes.h"
#include "common/err.h"

#include <sys/types.h>

enum { LOCAL_PATH_MAX = 4096 };

/* Logs errno, and converts it to ERR_NOT_FOUND, ERR_NOSPACE or ERR_IO. */
enum err local_file_failed(const char *path);

/* Copies a file, replacing any existing file at `to`. */
MUST_USE enum err local_file_copy(const char *from, const char *to, mode_t mode);

/* Syncs a file or a directory to disk. */
MUST_USE enum err local_file_sync(const char *path);

/* Computes the SHA-256 and the size of a file. ERR_NOT_FOUND is not logged. */
MUST_USE enum err local_file_sum(const char *path, uint8_t sha256[32], uint64_t *bytes);

/* Creates the missing parent directories of `path`. */
MUST_USE enum err local_file_make_parents(const char *path);

/* Removes a file, and frees its space gradually if it is large. On failure, returns false with
 * errno set, and logs nothing. */
bool local_file_remove(const char *path);

/* Removes all files in a directory except `name`, which may be NULL. Subdirectories are kept. */
void local_file_remove_others(const char *directory, const char *name);

#endif
