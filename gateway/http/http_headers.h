/* http_headers.h - PURE: the request headers that the gateway uses, and the syntax of Accept. */
#ifndef GATEWAY_HTTP_HTTP_HEADERS_H
#define GATEWAY_HTTP_HTTP_HEADERS_H

#include "common/bytes.h"

enum { HTTP_HEADERS_KNOWN = 21 };

/* A zeroed struct is empty. */
struct http_headers {
    struct bytes values[HTTP_HEADERS_KNOWN]; /* NUL-terminated, or empty if the header is absent */
};

/* Adds one header line, without the whitespace around its value. Several lines of a list are joined
 * with commas. Returns NULL, or the reason why the request must be rejected. */
const char *http_headers_add(struct http_headers *headers, const char *name, const char *value);

/* Returns a borrowed value, or NULL if the header is absent. The name must be in the table of
 * http_headers.c. */
const char *http_headers_get(const struct http_headers *headers, const char *name);

void http_headers_close(struct http_headers *headers);

/* Returns true if an Accept header, which may be NULL, names `type` and does not give `usual` a
 * higher weight. Wildcards select the usual type. */
bool http_headers_prefer(const char *accept, const char *type, const char *usual);

/* Returns true if a Content-Type, which may be NULL, is application/json. Other sites can make a
 * browser send a form or text without a preflight, but not this type. */
bool http_headers_is_json(const char *type);

#endif
