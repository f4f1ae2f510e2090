/* url_transfer.h - sends, reads and deletes files by URL, with libcurl.
 *
 * What counts as success is strict: a status of 2xx, the whole body, and at least one byte a
 * minute. Requests that change something follow no redirect. Reads are signed for S3 as
 * s3_access.h describes. */
#ifndef CHECKPOINTER_URL_TRANSFER_H
#define CHECKPOINTER_URL_TRANSFER_H

#include "client/c/checkpoint/s3_process.h"
#include "common/bytes.h"
#include "common/err.h"

#include <stdint.h>

struct url_transfer {
    void *curl;            /* handle of libcurl, which keeps connections open */
    const char *store;     /* URL of the store, for whose server reads may be signed; or NULL */
    const char *s3_region; /* PUT and DELETE are signed for it; NULL: they are not signed */
    uint32_t silent_s;     /* a transfer ends after so long without a byte */
    char reason[400];      /* why the last one failed, for the log */
    bool was_denied;       /* the last one got status 401 or 403, or 400 without a signature */
    struct s3_process process;
};

/* ERR_NOMEM. */
MUST_USE enum err url_transfer_open(struct url_transfer *transfer, const char *s3_region);
void url_transfer_close(struct url_transfer *transfer);

/* Lends the next bytes of a file. False: no more are wanted. */
typedef bool url_transfer_sink(void *owner, struct span bytes);

/* All of them: ERR_NOT_FOUND: the server says that there is no such file. ERR_UNREACHABLE: anything
 * else went wrong; see `reason`. */
MUST_USE enum err url_transfer_get(struct url_transfer *transfer, const char *url,
                                   url_transfer_sink *sink, void *owner);
/* The size of a file, which is not read. */
MUST_USE enum err url_transfer_size(struct url_transfer *transfer, const char *url,
                                    uint64_t *bytes);
/* Sends the file at `path`. */
MUST_USE enum err url_transfer_put(struct url_transfer *transfer, const char *url,
                                   const char *path);
/* A file that does not exist is no error. */
MUST_USE enum err url_transfer_delete(struct url_transfer *transfer, const char *url);

#endif
