/* admission.h - counts requests against the limits of their client and the capacity of the gateway.
 *
 * Only the thread of libmicrohttpd calls these functions. The limits on read threads and on writes
 * in flight are enforced elsewhere, and delay a request instead of rejecting it; see read_pool.h
 * and put_thread.h. */
#ifndef GATEWAY_ADMISSION_H
#define GATEWAY_ADMISSION_H

#include "gateway/cluster/gateway.h"

/* The number of requests that the gateway serves at a time. It is twice the option `connections`,
 * so that a client with `connections` requests leaves the same number for other clients. */
uint32_t admission_capacity(const struct gateway *gateway);

/* Admits a request, and counts it against the limits. Its route, token and parameters must be
 * known. If a limit is reached, sets an error reply that names the limit, and returns false. The
 * exception is an event stream that may come from a browser: the message is then stored in
 * request->over_limit, and the function returns true. */
bool admission_begin(struct http_request *request, bool has_certificate);

/* Counts the body of an admitted write against the client's limit. `size` is the body size known so
 * far. Returns false, and sets an error reply, if the limit was reached. */
bool admission_count_body(struct http_request *request, uint64_t size);

/* Stops counting the request against its client's limits. May also be called for a request that was
 * not admitted. */
void admission_end(struct http_request *request);

#endif
