/* query_rule.h - PURE: decides whether a read under /v1/ replies or waits.
 *
 * An index that is higher than the cluster's comes from another key, from before a restore, or from
 * a node that is ahead of the one that was read. Only a linearizable read may lower it. That reply
 * is held briefly, so that a client that keeps its index does not spin. */
#ifndef GATEWAY_CONSUL_QUERY_RULE_H
#define GATEWAY_CONSUL_QUERY_RULE_H

#include "common/bytes.h"

enum { QUERY_RULE_HOLD_MS = 500 };

struct query_rule {
    uint64_t index; /* of the request; 0: none */
    uint64_t due_ms;
    bool has_waited;
};

/* The result of one read. */
struct query_finding {
    uint64_t index, now_ms;
    bool is_linearizable;
    bool ends_wait; /* the history is new, the gateway stops, or the client has gone */
};

enum query_step {
    QUERY_REPLY,
    QUERY_WAIT,    /* for a change, or until due_ms */
    QUERY_CONFIRM, /* with a linearizable read */
};

enum query_step query_rule_decide(struct query_rule *rule, const struct query_finding *found);

#endif
