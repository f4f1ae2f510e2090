/* txn_ops.h - PURE: a transaction: its JSON, its evaluation in a plan, and its reply. */
#ifndef GATEWAY_CONSUL_TXN_OPS_H
#define GATEWAY_CONSUL_TXN_OPS_H

#include "gateway/consul/kv_ops.h"

enum { TXN_OPS_MAX = 128 };

/* Zeroed is empty. */
struct txn_ops {
    struct kv_op at[TXN_OPS_MAX];
    uint32_t count;
    struct span written_key; /* the first one, which may be empty */
    bool writes;
    struct bytes texts; /* of the operations */

    /* Of the last evaluation. */
    struct kv_results results;
    struct bytes errors; /* the items of a JSON array; empty: it succeeded */
};

void txn_ops_close(struct txn_ops *ops);

/* Reads the body of a request, and checks it with kv_op_allow. `wrong` gets the reason for
 * ERR_BAD_REQUEST, ERR_LIMIT and ERR_DENIED. ERR_UNSUPPORTED: an operation is not about a key. */
MUST_USE enum err txn_ops_read(struct txn_ops *ops, struct span body, const struct rights *rights,
                               char wrong[PLAN_WRONG_MAX]);

/* Evaluates the operations in order. If any fails, `errors` lists all that do, and the plan has no
 * changes. Returns the errors that end a plan. */
MUST_USE enum err txn_ops_apply(struct txn_ops *ops, struct plan *plan);

/* Appends the body of the reply, once the plan has taken effect. */
void txn_ops_write(const struct txn_ops *ops, const struct plan *plan, struct bytes *out);

#endif
