/* file.h - reads and replaces small files, and decides whether a file may hold a secret.
 *
 * The storage process does its database and log I/O elsewhere. */
#ifndef COMMON_FILE_H
#define COMMON_FILE_H

#include "common/bytes.h"
#include "common/err.h"

#include <sys/types.h>

enum file_flag {
    /* The file must belong to this user or to root, and only its owner may have permissions. A file
     * owned by root may also be readable by its group, which is how Kubernetes mounts a secret.
     * Symbolic links are followed, and the file that was opened is checked. */
    FILE_SECRET = 1,
    /* With FILE_SECRET: remove the group's permissions instead of failing, and log a warning. This
     * is needed because Kubernetes (fsGroup) adds group permissions to all files of a writable
     * volume on every mount. */
    FILE_REPAIR_MODE = 2,
    /* With FILE_SECRET: the file may belong to another user, if this process can open it. */
    FILE_ANY_OWNER = 4,
    /* Do not wait for the writer of a pipe. */
    FILE_NO_WAIT = 8,
    /* For file_replace: do not wait for the disk. The content may be lost in a power failure. */
    FILE_NO_SYNC = 16,
};

/* Appends the file's content to `out`. If `out->soft` is set (bytes.h), running out of memory is
 * not fatal. The buffer is not reallocated while reading, so file_wipe erases the only copy.
 *
 * Returns ERR_NOT_FOUND, ERR_DENIED if the owner or the mode is wrong, ERR_LIMIT if the file has
 * more than `max` bytes, ERR_IO or ERR_NOMEM. After ERR_LIMIT, `out` has the first `max` + 1 bytes.
 * After any error, `*reason` is a constant string with the cause and, if known, the remedy. */
MUST_USE enum err file_read(const char *path, size_t max, unsigned flags, struct bytes *out,
                            const char **reason);

/* Overwrites the content with zeros and frees it. */
void file_wipe(struct bytes *content);

/* Reads at most capacity - 1 bytes from the start of the file with one read, and adds a NUL.
 * Returns the number of bytes read, or -1 with errno set and an empty string. */
ssize_t file_read_start(const char *path, char *text, size_t capacity);

/* Creates or replaces a file atomically and durably: writes PATH.new, syncs it, renames it and
 * syncs the directory. The umask applies to `mode`. Returns ERR_IO with errno set; the file then
 * has its old content, unless only the last step failed. */
MUST_USE enum err file_replace(const char *path, struct span data, mode_t mode, unsigned flags);

/* Writes all bytes, continuing after partial writes. On failure, returns false with errno set. */
bool file_write_all(int fd, struct span data);

/* Syncs a file or a directory. On failure, returns false with errno set. */
bool file_sync(const char *path);

enum { FILE_SLICE_BYTES = 4 << 20 };

/* Shortens a file from `size` toward `end` in slices, and rests after each for as long as it took,
 * because a disk that frees a large file at once serves nobody else. The caller frees the last
 * slice. `between` may be NULL. On failure, returns false with errno set. */
bool file_shorten_slowly(int fd, off_t size, off_t end, void (*between)(void));

/* Removes a file or a tree without following symbolic links or entering mount points. A path that
 * does not exist is not an error. On failure, returns false with errno set. */
bool file_remove_tree(const char *path);

#endif
