/* admission.h - counts requests against the limits of their client and the capacity of the gateway.
 *
 * Only the thread of libmicrohttpd calls these functions. The limits on read threads and on writes
 * in flight make a request wait instead; see read_pool.h and put_thread.h. */
#ifndef GATEWAY_ADMISSION_H
#define GATEWAY_ADMISSION_H

#include "gateway/cluster/gateway.h"

/* The number of requests that the gateway serves at a time. It is twice the option `connections`,
 * so that a client with `connections` requests leaves the same number for other clients. */
uint32_t admission_capacity(const struct gateway *gateway);

/* Counts a request whose route, token and parameters are known. Returns false if a limit was
 * reached; the reply then says which. For a stream that may belong to a browser, it sets
 * request->over_limit instead of the reply. */
bool admission_begin(struct http_request *request, bool has_certificate);

/* Counts the body of an admitted write, which has at least this size. Returns false, and sets an
 * error reply, if the limit was reached. */
bool admission_count_body(struct http_request *request, uint64_t size);

/* Releases what the request has used. May also be called for a request that was not admitted. */
void admission_end(struct http_request *request);

#endif
