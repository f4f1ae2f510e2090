/* query_rule.h - PURE: decides whether a blocking query of the Consul API (/v1/) replies now or
 * keeps waiting.
 *
 * The index that a client sends (?index) can be higher than the current index that the gateway
 * reads for the queried keys. This happens if the client got its index for another key, before a
 * restore, or from a node that is further ahead. The gateway replies with the lower index only
 * after a linearizable read has confirmed it. That reply is delayed briefly, so that a client that
 * keeps sending the same index does not spin. */
#ifndef GATEWAY_CONSUL_QUERY_RULE_H
#define GATEWAY_CONSUL_QUERY_RULE_H

#include "common/bytes.h"

enum { QUERY_RULE_HOLD_MS = 500 };

struct query_rule {
    uint64_t index; /* the index that the client sent, or 0 if it sent none */
    uint64_t due_ms;
    bool has_waited;
};

/* The result of one read. */
struct query_finding {
    uint64_t index, now_ms;
    bool is_linearizable;
    /* True if the cluster has a new history id (as after a restore), the gateway is stopping, or
     * the client has disconnected. */
    bool ends_wait;
};

enum query_step {
    QUERY_REPLY,
    QUERY_WAIT,    /* wait for a change, or until due_ms */
    QUERY_CONFIRM, /* repeat the read as a linearizable read */
};

enum query_step query_rule_decide(struct query_rule *rule, const struct query_finding *found);

#endif
