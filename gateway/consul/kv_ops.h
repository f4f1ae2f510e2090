/* kv_ops.h - PURE: Consul's operations on keys, evaluated in a plan (plan.h), which collects their
 * reads and writes into one conditional put.
 *
 * PUT and DELETE are one operation each, and a transaction is a list of operations. */
#ifndef GATEWAY_CONSUL_KV_OPS_H
#define GATEWAY_CONSUL_KV_OPS_H

#include "gateway/consul/plan.h"

/* The verbs that write come first; kv_verb_writes relies on this order. */
enum kv_verb {
    KV_SET,
    KV_CAS,
    KV_LOCK,
    KV_UNLOCK,
    KV_DELETE,
    KV_DELETE_CAS,
    KV_DELETE_TREE,
    KV_GET,
    KV_GET_OR_EMPTY,
    KV_GET_TREE,
    KV_CHECK_INDEX,
    KV_CHECK_SESSION,
    KV_CHECK_NOT_EXISTS,
    KV_UNKNOWN,
};

/* The spans are borrowed, and must outlive the plan. */
struct kv_op {
    enum kv_verb verb;
    struct span verb_name; /* quoted in the error message if `verb` is KV_UNKNOWN */
    struct span key, value, session;
    uint64_t flags, index;
};

/* A key as it was right after an operation. It is valid until the plan is closed. */
struct kv_result {
    struct span name;
    const struct plan_key *key; /* NULL if the key was absent */
    struct plan_value value;
    bool is_written;
};

/* A zeroed struct is an empty list. */
struct kv_results {
    struct kv_result *at;
    size_t count, capacity;
    size_t bytes; /* the estimated size of the results as JSON */
};

void kv_results_close(struct kv_results *results);

/* Converts a result to a Consul entry. Call this only after the plan's put, if any, has succeeded.
 * The entry borrows from the plan and the result. */
struct consul_entry kv_result_entry(const struct plan *plan, const struct kv_result *result);

enum kv_verb kv_verb_by_name(struct span name);

static inline bool kv_verb_writes(enum kv_verb verb)
{
    return verb <= KV_DELETE_TREE;
}

/* Performs the permission checks for an operation that can be made without reading any key. Returns
 * ERR_DENIED with the reason in `wrong`. */
MUST_USE enum err kv_op_allow(const struct kv_op *op, const struct rights *rights,
                              char wrong[PLAN_WRONG_MAX]);

/* The next two functions take an operation that kv_op_allow accepted. They return ERR_PRECONDITION
 * where Consul would reply `false`, and ERR_ABORTED where Consul would report an error. In both
 * cases the plan gets no new changes, and Consul's message is in plan->wrong. After any other
 * error, the plan must be abandoned. */

/* Checks that the key is not empty and, for KV_LOCK, that no lock delay is in effect. In a
 * transaction, these checks run before any operation is applied. */
MUST_USE enum err kv_op_check(struct plan *plan, const struct kv_op *op);

/* Evaluates an operation and adds its results. `results` may be NULL, except for the KV_GET*
 * verbs. */
MUST_USE enum err kv_op_apply(struct plan *plan, const struct kv_op *op,
                              struct kv_results *results);

/* Deletes as many keys under the prefix as fit into the put, beginning after `after`. Sets
 * plan->has_more if keys remain. Sets *last to the name of the last deleted key; the name is
 * borrowed from the plan. */
MUST_USE enum err kv_delete_part(struct plan *plan, struct span prefix, struct span after,
                                 struct span *last);

#endif
