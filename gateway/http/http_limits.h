/* http_limits.h - PURE: the limits of one client; see http_limits.def. */
#ifndef GATEWAY_HTTP_HTTP_LIMITS_H
#define GATEWAY_HTTP_HTTP_LIMITS_H

#include "common/bytes.h"

enum http_limit {
#define HTTP_LIMIT(NAME, name, preset, what) HTTP_LIMIT_##NAME,
#include "gateway/http/http_limits.def"
    HTTP_LIMIT_COUNT
};

#define HTTP_LIMIT_MAX 1000000000000ull

enum { HTTP_LIMIT_SENTENCE_MAX = 256 };

struct http_limits {
    uint64_t at[HTTP_LIMIT_COUNT]; /* 0 if the limit is not set */
};

/* Parses a setting of the form NAME=VALUE, such as streams=100, and stores the value in `limits`.
 * Returns false if the name or the value is invalid. */
bool http_limits_parse(struct http_limits *limits, struct span word);

/* Writes the message for a client that has reached a limit. `token` is the name of its token, or
 * NULL if it has none. */
void http_limits_explain(enum http_limit limit, uint64_t value, const char *token,
                         char sentence[HTTP_LIMIT_SENTENCE_MAX]);

#endif
