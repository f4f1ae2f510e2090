/* http_dispatch.h - what is checked before a request is served: address, size, host, token,
 * parameters, limits. */
#ifndef GATEWAY_HTTP_DISPATCH_H
#define GATEWAY_HTTP_DISPATCH_H

#include "gateway/cluster/gateway.h"

enum { URI_MAX = 8 << 10, HEADERS_MAX = 16 << 10, POST_MAX = 6 << 20, PUT_MAX = 1 << 20 };

/* What the connection has shown. */
struct http_peer {
    bool has_certificate;    /* a valid client certificate */
    bool has_no_certificate; /* one of a client is asked for */
};

/* Called when the headers are there. Sets the first step; a refusal is a reply that is ready. */
void http_dispatch(struct http_request *request, const char *method, const char *prefix,
                   const struct http_peer *peer);

/* Releases what http_dispatch has acquired. It need not have been called. */
void http_dispatch_end(struct http_request *request);

#endif
