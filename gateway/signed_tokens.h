/* signed_tokens.h - gives a request the permissions of its signed token (token_template.h).
 *
 * Each signature is verified once, and outside `tokens_lock`. Rejected tokens have a budget of
 * time, because they are checked in the thread that serves all requests. */
#ifndef GATEWAY_SIGNED_TOKENS_H
#define GATEWAY_SIGNED_TOKENS_H

#include "gateway/cluster/gateway.h"

/* Sets the request's `rights`, `grant` and `writer`, or else an error reply. Call this in the
 * thread of libmicrohttpd, without `tokens_lock`. */
void signed_tokens_check(struct http_request *request, struct span token);

void signed_tokens_close(struct gateway *gateway);

#endif
