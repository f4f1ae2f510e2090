/* checkpoint_http.h - reads a file from a web server, without blocking.
 *
 * Uses libcurl, which is loaded by checkpoint_http_open. Requests are signed for S3 as s3_access.h
 * describes. */
#ifndef CLIENT_C_CHECKPOINT_CHECKPOINT_HTTP_H
#define CLIENT_C_CHECKPOINT_CHECKPOINT_HTTP_H

#include "common/bytes.h"
#include "common/err.h"

struct checkpoint_http;

/* Takes the next bytes. An error ends the transfer. */
typedef enum err checkpoint_http_sink(void *owner, struct span data);

/* Begins to read what the file at `url` has from `offset` on. ERR_UNSUPPORTED: no libcurl.
 * ERR_NOMEM. */
MUST_USE enum err checkpoint_http_open(struct checkpoint_http **gives, const char *url,
                                       uint64_t offset, checkpoint_http_sink *sink, void *owner);

/* Goes on, and first waits up to wait_ms for more. ERR_BUSY: it is not done yet. Otherwise it has
 * ended:
 * ERR_NONE: all that the server has was read.
 * ERR_NOT_FOUND: there is no such file.
 * ERR_DENIED: the server rejects the request or its credentials, or credential_process failed.
 * ERR_GAP: the server can only send it from the start.
 * ERR_UNREACHABLE: anything else; to read on later may help. Or an error of the sink. */
MUST_USE enum err checkpoint_http_step(struct checkpoint_http *http, uint32_t wait_ms);

/* Returns true while it waits for credential_process, which has its own time limit. */
bool checkpoint_http_awaits_keys(const struct checkpoint_http *http);

/* Lends a sentence about the failure, until the close. */
const char *checkpoint_http_reason(const struct checkpoint_http *http);

void checkpoint_http_close(struct checkpoint_http *http); /* NULL is fine */

#endif
