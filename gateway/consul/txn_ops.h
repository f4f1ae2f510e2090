/* txn_ops.h - PURE: parses a Consul transaction, evaluates its operations in a plan (plan.h), and
 * writes the JSON reply. */
#ifndef GATEWAY_CONSUL_TXN_OPS_H
#define GATEWAY_CONSUL_TXN_OPS_H

#include "gateway/consul/kv_ops.h"

enum { TXN_OPS_MAX = 128 };

/* A zeroed struct is empty. */
struct txn_ops {
    struct kv_op at[TXN_OPS_MAX];
    uint32_t count;
    struct span written_key; /* the key of the first write operation; may be empty */
    bool writes;
    struct bytes texts; /* storage for the strings and values of the operations */

    /* `results` and `errors` hold the outcome of the last evaluation. */
    struct kv_results results;
    struct bytes errors; /* the items of a JSON array; empty if the evaluation succeeded */
};

void txn_ops_close(struct txn_ops *ops);

/* Reads the body of a request, and checks it with kv_op_allow. `wrong` gets the reason for
 * ERR_BAD_REQUEST, ERR_LIMIT and ERR_DENIED. Returns ERR_UNSUPPORTED for operations other than
 * KV. */
MUST_USE enum err txn_ops_read(struct txn_ops *ops, struct span body, const struct rights *rights,
                               char wrong[PLAN_WRONG_MAX]);

/* Evaluates the operations in order. If any operation fails, `errors` lists the failures and the
 * plan has no changes. Only errors that abort the whole plan are returned. */
MUST_USE enum err txn_ops_apply(struct txn_ops *ops, struct plan *plan);

/* Appends the body of the reply, once the plan has taken effect. */
void txn_ops_write(const struct txn_ops *ops, const struct plan *plan, struct bytes *out);

#endif
