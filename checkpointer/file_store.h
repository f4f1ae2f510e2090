/* file_store.h - where the files of checkpoints are: a directory, or an HTTP server that accepts
 * PUT and DELETE, such as nginx with WebDAV or S3.
 *
 * Files are named by their path below the store (checkpoint_path). Consumers read them by URL, and
 * so does this program when it checks them. */
#ifndef CHECKPOINTER_FILE_STORE_H
#define CHECKPOINTER_FILE_STORE_H

#include "checkpointer/url_transfer.h"

#include <sys/types.h>

enum { FILE_URL_MAX = 512 };

struct file_store {
    const char *place; /* absolute path of a directory, or a URL; without a slash at its end */
    const char *url;   /* of the same place, as consumers see it */
    const char *maker; /* name of this program: in the names of unfinished files */
    uint32_t stale_s;  /* unfinished files of others are removed when they are so old */
    mode_t umask;      /* of the user; that of the process protects the work directory */
    struct url_transfer transfer;
};

/* Stores the local file `from`, and replaces what is there. ERR_NOSPACE, ERR_IO, ERR_UNREACHABLE:
 * transfer.reason says why; so do all functions here. */
MUST_USE enum err file_store_put(struct file_store *store, const char *path, const char *from);

/* A file that does not exist is no error. */
MUST_USE enum err file_store_delete(struct file_store *store, const char *path);

/* Reads a file by its URL, and compares it with the local file `original`.
 * ERR_NOT_FOUND: there is none.  ERR_CORRUPT: it differs.  ERR_UNREACHABLE. */
MUST_USE enum err file_store_compare(struct file_store *store, const char *url,
                                     const char *original);

/* The same with the digest of the file. If `to` is not NULL, it is also saved there. */
MUST_USE enum err file_store_fetch(struct file_store *store, const char *url,
                                   const uint8_t sha256[32], uint64_t bytes, const char *to);

/* True if a file can be read at this URL and has this size. */
bool file_store_has(struct file_store *store, const char *url, uint64_t bytes);

#endif
