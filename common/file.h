/* file.h - reads a small file as a whole, and decides whether a file may hold a secret.
 *
 * Storage has its own I/O. */
#ifndef COMMON_FILE_H
#define COMMON_FILE_H

#include "common/bytes.h"
#include "common/err.h"

enum file_flag {
    /* The file must belong to this user or to root, and only its owner may have permissions. A file
     * of root may also be readable by its group, which is how Kubernetes mounts a secret. Symbolic
     * links are followed, and the file that was opened is checked. */
    FILE_SECRET = 1,
    /* With FILE_SECRET: remove the permissions of the group instead of failing, and log a warning.
     * Kubernetes adds them to all files of a writable volume each time it is mounted (fsGroup). */
    FILE_REPAIR_MODE = 2,
    /* With FILE_SECRET: the file may belong to another user, if this process can open it. */
    FILE_ANY_OWNER = 4,
    /* Do not wait for the writer of a pipe. */
    FILE_NO_WAIT = 8,
};

/* Appends the content to `out`, which may be soft. Memory is allocated once, so file_wipe leaves no
 * copy behind. After an error, `*reason` is a constant string with the cause and, if there is one,
 * the remedy. Returns ERR_NOT_FOUND, ERR_DENIED if the owner or the mode is wrong, ERR_LIMIT if the
 * file has more than `max` bytes (`out` then has the first max + 1), ERR_IO or ERR_NOMEM. */
MUST_USE enum err file_read(const char *path, size_t max, unsigned flags, struct bytes *out,
                            const char **reason);

/* Overwrites the content with zeros and frees it. */
void file_wipe(struct bytes *content);

#endif
