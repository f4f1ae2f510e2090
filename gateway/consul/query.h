/* query.h - a read under /v1/: its consistency, its index, and waiting for that index to move.
 *
 * The index is that of the newest change of a key or prefix. A query that waits is a consumer of
 * the ring and holds no thread. Identical queries that need a read at the same time share it. */
#ifndef GATEWAY_CONSUL_QUERY_H
#define GATEWAY_CONSUL_QUERY_H

#include "gateway/cluster/gateway.h"

struct consul_query {
    /* Changes of these keys move the index. The text is copied. */
    struct key_filter keys;
    bool skips_hidden; /* except changes of the keys that /v1/ hides */
    bool is_filtered;  /* and of those that are not in the token's parts; see key_parts.h */
    bool is_empty_404; /* if no key has a change, the reply is an empty 404, without `read` */

    /* Writes request->reply from the state at `at`, in a thread of the read pool. An error is left
     * in ca_last_error. It can be called several times, each time with an empty reply. The reply
     * may depend only on the token, the path and the parameters, because it is shared. */
    enum ca_code (*read)(struct http_request *request, struct ca *ca, struct ca_point *at);

    /* May be NULL. Tried first if the request cannot block: writes the reply from one read of the
     * current state, and sets *newest_id. Returns CA_NOT_FOUND if `read` is needed. */
    enum ca_code (*read_current)(struct http_request *request, struct ca *ca, uint64_t *newest_id);
};

/* Serves a request whose permissions have been checked. It handles `index`, `wait`, `stale` and
 * `consistent`, and adds the headers of a read. It uses request->state. */
enum http_next consul_query_start(struct http_request *request, const struct consul_query *source);

#endif
