/* http_headers.h - PURE: the request headers that the gateway uses, and the syntax of Accept. */
#ifndef GATEWAY_HTTP_HTTP_HEADERS_H
#define GATEWAY_HTTP_HTTP_HEADERS_H

#include "common/bytes.h"

enum { HTTP_HEADERS_KNOWN = 25 };

/* A zeroed struct is empty. */
struct http_headers {
    struct bytes values[HTTP_HEADERS_KNOWN]; /* NUL-terminated, or empty if the header is absent */
};

/* Adds one header line, without the whitespace around its value. If a list-valued header such as
 * Accept is repeated, its values are joined with commas. Returns NULL on success, or the reason why
 * the request must be rejected. */
const char *http_headers_add(struct http_headers *headers, const char *name, const char *value);

/* Returns a borrowed value, or NULL if the header is absent. The name must be in the table of
 * http_headers.c. */
const char *http_headers_get(const struct http_headers *headers, const char *name);

void http_headers_close(struct http_headers *headers);

/* Returns true if the client prefers the media type `type` to the default type `usual`. The Accept
 * header must list `type` explicitly, with a weight (q value) that is positive and at least as high
 * as the weight of `usual`. Wildcards are ignored. Returns false if `accept` is NULL. */
bool http_headers_prefer(const char *accept, const char *type, const char *usual);

/* Returns true if a Content-Type, which may be NULL, is application/json. Requiring this type
 * guards against cross-site requests: a browser sends forms and plain text to another origin
 * without a CORS preflight, but not JSON. */
bool http_headers_is_json(const char *type);

#endif
