/* consul_params.h - PURE: reads the path and query of a request under /v1/ as Consul does.
 *
 * The rules differ from those of route.h in three ways. A flag is set whenever it is present,
 * regardless of its value. Unknown and malformed parameters are ignored. Only the first occurrence
 * of a repeated parameter is used. */
#ifndef GATEWAY_HTTP_CONSUL_PARAMS_H
#define GATEWAY_HTTP_CONSUL_PARAMS_H

#include "gateway/http/route.h"

enum { CONSUL_WAIT_DEFAULT_MS = 5 * 60000, CONSUL_WAIT_MAX_MS = 10 * 60000 };

/* A zeroed struct is empty. Each span points into `texts` and is followed by a NUL. */
struct consul_params {
    /* The part of the path after the route's fixed prefix: a key without leading slashes, a session
     * ID or a node name. It is UTF-8 without NUL, and has at most 1024 bytes. A key may be empty
     * only if the request has the parameter `recurse` or `keys`. */
    struct span key;
    struct span separator, datacenter; /* empty if not given */
    struct span acquire, release;      /* a session's ID, which is not validated */
    uint64_t index;                    /* 0 if not given */
    uint64_t wait_ms;                  /* from 1 to CONSUL_WAIT_MAX_MS, with the default applied */
    uint64_t flags, cas;
    bool raw, recurse, keys, stale, pretty;
    bool has_cas, has_acquire, has_release; /* at most one of these flags is set */
    /* The normalized, percent-encoded path to which the client must be redirected. It is set only
     * if the request path has an empty, `.` or `..` segment. In that case, the query parameters are
     * not parsed. */
    struct bytes clean_path;
    /* For a transaction, the error message if a parameter that controls reads, such as `stale` or
     * `wait`, is invalid. The error is reported only if the transaction is read-only. */
    struct bytes read_error;
    struct bytes texts;
};

/* Parses `path` and `query`, which are still percent-encoded. Returns ERR_BAD_REQUEST, with the
 * error message in `wrong`, if a value is invalid, parameters conflict, or the key is missing. */
MUST_USE enum err consul_params_read(struct consul_params *params, const struct route *route,
                                     struct span path, struct span query,
                                     char wrong[PARAMS_WRONG_MAX]);

void consul_params_close(struct consul_params *params);

/* Appends the decoded value of the query parameter "token" to `token`, if the parameter is
 * given. */
void consul_params_token(struct span query, struct bytes *token);

/* Removes the leading slashes of a key or prefix. Returns NULL if the result is valid, and an error
 * message otherwise. */
const char *consul_key_normalize(struct span *key);

/* Parses a duration in Go's syntax, such as 1m30s, 0.001s, -5s or 0. Returns false if it is
 * malformed or does not fit into `*ns`. */
bool consul_duration_parse(struct span text, int64_t *ns);

#endif
