/* file_store.h - the store for checkpoint files: a directory, or an HTTP server that accepts PUT
 * and DELETE, such as nginx with WebDAV or S3.
 *
 * Files are named by their path relative to the store (checkpoint_path). Consumers read the files
 * by URL. The checkpointer uses the same URLs to verify the files. */
#ifndef CHECKPOINTER_FILE_STORE_H
#define CHECKPOINTER_FILE_STORE_H

#include "checkpointer/url_transfer.h"

#include <sys/types.h>

enum { FILE_URL_MAX = 512 };

struct file_store {
    const char *place; /* absolute path of a directory, or a URL; without a slash at its end */
    const char *url;   /* the URL under which consumers read the store */
    const char *maker; /* this checkpointer's name, used in the names of unfinished files */
    uint32_t stale_s;  /* age at which unfinished files of other checkpointers are removed */
    /* The original umask of the process. It is restored while files are created in the store. At
     * all other times the process uses a stricter umask, to protect the work directory. */
    mode_t umask;
    struct url_transfer transfer;
};

/* Stores the local file `from` at `path`, replacing any existing file. Can fail with ERR_NOSPACE,
 * ERR_IO or ERR_UNREACHABLE. All functions in this header describe a failure in transfer.reason. */
MUST_USE enum err file_store_put(struct file_store *store, const char *path, const char *from);

/* Deletes a file from the store. Succeeds if the file does not exist. */
MUST_USE enum err file_store_delete(struct file_store *store, const char *path);

/* Reads a file by its URL, and compares it with the local file `original`. Returns ERR_NOT_FOUND if
 * there is no file at the URL, ERR_CORRUPT if the files differ, or ERR_UNREACHABLE if the transfer
 * fails. */
MUST_USE enum err file_store_compare(struct file_store *store, const char *url,
                                     const char *original);

/* Like file_store_compare, but checks the file against a digest and a size. If `to` is not NULL,
 * also saves the file at that path. */
MUST_USE enum err file_store_fetch(struct file_store *store, const char *url,
                                   const uint8_t sha256[32], uint64_t bytes, const char *to);

/* True if a file can be read at this URL and has this size. */
bool file_store_has(struct file_store *store, const char *url, uint64_t bytes);

#endif
