/* checkpoint_http.h - reads a file from a web server, without blocking.
 *
 * Uses libcurl, which is loaded by checkpoint_http_open. Requests are signed for S3 as s3_access.h
 * describes. */
#ifndef CLIENT_C_CHECKPOINT_CHECKPOINT_HTTP_H
#define CLIENT_C_CHECKPOINT_CHECKPOINT_HTTP_H

#include "common/bytes.h"
#include "common/err.h"

struct checkpoint_http;

/* Receives the next bytes of the file. Returning an error aborts the transfer. */
typedef enum err checkpoint_http_sink(void *owner, struct span data);

/* Starts to download the file at `url` from `offset`. Fails with ERR_UNSUPPORTED if libcurl is
 * unavailable, or with ERR_NOMEM. */
MUST_USE enum err checkpoint_http_open(struct checkpoint_http **gives, const char *url,
                                       uint64_t offset, checkpoint_http_sink *sink, void *owner);

/* Continues the transfer, and waits up to wait_ms for data. Returns ERR_BUSY while it is in
 * progress, and ERR_NONE once the whole response was read.
 *
 * Fails with ERR_NOT_FOUND if the file does not exist, ERR_DENIED if the server denies access or
 * the AWS credential_process command fails, ERR_GAP if the server cannot resume at the offset, or
 * with the sink's error. Other transfer failures return ERR_UNREACHABLE; resuming later may
 * help. */
MUST_USE enum err checkpoint_http_step(struct checkpoint_http *http, uint32_t wait_ms);

/* Returns true while the transfer waits for AWS credentials from the credential_process command,
 * which has its own time limit. */
bool checkpoint_http_awaits_keys(const struct checkpoint_http *http);

/* Returns a description of the failure, which is valid until checkpoint_http_close. */
const char *checkpoint_http_reason(const struct checkpoint_http *http);

void checkpoint_http_close(struct checkpoint_http *http); /* `http` may be NULL */

#endif
