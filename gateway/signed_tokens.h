/* signed_tokens.h - gives a request the permissions of its signed token (token_template.h).
 *
 * Each signature is verified once, and outside `tokens_lock`. That happens in a thread of its own,
 * which serves the addresses in turn, so that forged tokens delay only other new tokens. */
#ifndef GATEWAY_SIGNED_TOKENS_H
#define GATEWAY_SIGNED_TOKENS_H

#include "gateway/cluster/gateway.h"

/* Sets the request's `rights`, `grant` and `writer`, or else an error reply. If it returns false,
 * the request is suspended until that is done. Call this in the thread of libmicrohttpd, without
 * `tokens_lock`. */
bool signed_tokens_check(struct http_request *request, struct span token);

void signed_tokens_close(struct gateway *gateway);

#endif
