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
    /* The failed operations as comma-separated JSON objects; empty if the evaluation succeeded. */
    struct bytes errors;
};

void txn_ops_close(struct txn_ops *ops);

/* Parses a request body into `ops`, and checks that the token permits each operation (kv_op_allow).
 * On ERR_BAD_REQUEST, ERR_LIMIT or ERR_DENIED, writes the error message into `wrong`. Returns
 * ERR_UNSUPPORTED for operations other than KV. */
MUST_USE enum err txn_ops_read(struct txn_ops *ops, struct span body, const struct rights *rights,
                               char wrong[PLAN_WRONG_MAX]);

/* Evaluates the operations in order. If any operation fails, `ops->errors` lists the failures and
 * the plan has no changes, but the function still returns ERR_NONE. It returns an error only if the
 * evaluation cannot be completed, for example because a key cannot be read. */
MUST_USE enum err txn_ops_apply(struct txn_ops *ops, struct plan *plan);

/* Appends the JSON body of the reply to `out`. Call this after the plan has been run. */
void txn_ops_write(const struct txn_ops *ops, const struct plan *plan, struct bytes *out);

#endif
