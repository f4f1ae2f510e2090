/* url_transfer.h - sends, reads and deletes files by URL, with libcurl.
 *
 * A transfer succeeds only if the status is 2xx, the whole body is transferred, and the data never
 * stalls for a minute. PUT and DELETE requests do not follow redirects. Reads are signed for S3 as
 * s3_access.h describes. */
#ifndef CHECKPOINTER_URL_TRANSFER_H
#define CHECKPOINTER_URL_TRANSFER_H

#include "client/c/checkpoint/s3_process.h"
#include "common/bytes.h"
#include "common/err.h"

#include <stdint.h>

struct url_transfer {
    void *curl;            /* handle of libcurl, which keeps connections open */
    const char *store;     /* URL of the store, or NULL; reads from its server may be signed */
    const char *s3_region; /* region for signing PUT and DELETE; NULL if they are not signed */
    uint32_t silent_s;     /* a transfer fails after this many seconds without data */
    char reason[400];      /* why the last transfer failed, for the log */
    bool was_denied;       /* the last transfer got status 401 or 403, or 400 without a signature */
    struct s3_process process;
};

/* Initializes libcurl. Returns ERR_NOMEM if that fails. */
MUST_USE enum err url_transfer_open(struct url_transfer *transfer, const char *s3_region);
void url_transfer_close(struct url_transfer *transfer);

/* Receives the next bytes of a file, which are valid only during the call. Returns false to stop
 * the transfer. */
typedef bool url_transfer_sink(void *owner, struct span bytes);

/* Downloads a file into `sink`. Returns ERR_NOT_FOUND if the server reports that the file does not
 * exist. Like the functions below, returns ERR_UNREACHABLE if the transfer fails in any other way,
 * and describes the failure in `reason`. */
MUST_USE enum err url_transfer_get(struct url_transfer *transfer, const char *url,
                                   url_transfer_sink *sink, void *owner);
/* Gets the size of a file without downloading it. Returns ERR_NOT_FOUND if it does not exist. */
MUST_USE enum err url_transfer_size(struct url_transfer *transfer, const char *url,
                                    uint64_t *bytes);
/* Sends the file at `path`. */
MUST_USE enum err url_transfer_put(struct url_transfer *transfer, const char *url,
                                   const char *path);
/* Deletes a file. Succeeds if the file does not exist. */
MUST_USE enum err url_transfer_delete(struct url_transfer *transfer, const char *url);

#endif
