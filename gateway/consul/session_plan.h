/* session_plan.h - PURE: the puts that create, renew and end a session.
 *
 * Permissions are checked against the token in `plan->rights`. Each function also returns the
 * errors of plan_read. Locking and unlocking are in kv_ops.h. */
#ifndef GATEWAY_CONSUL_SESSION_PLAN_H
#define GATEWAY_CONSUL_SESSION_PLAN_H

#include "gateway/consul/plan.h"

/* Creates a session with an ID that was never used. The record must outlive the plan. */
void session_plan_create(struct plan *plan, struct span id, struct span record);

/* Restarts the TTL of a session, and looks up its record. *record is NULL if the session has ended.
 * Returns ERR_DENIED if the token may not use the session. */
MUST_USE enum err session_plan_renew(struct plan *plan, struct span id,
                                     const struct plan_key **record);

/* Ends a session. If it holds keys, this sets `has_more`, and session_plan_clean must follow, so
 * that a validator of those keys cannot keep the session alive. Returns ERR_DENIED unless the token
 * may use the session, or the session holds keys and the token may write them all. */
MUST_USE enum err session_plan_destroy(struct plan *plan, struct span id);

/* Frees some keys of a session that has ended, and sets `has_more` if others are left.
 * The last plan deletes the record. Does nothing for a session that is alive. */
MUST_USE enum err session_plan_clean(struct plan *plan, struct span id);

/* Frees only one key of a session that has ended, so that a key that cannot be written does not
 * keep the others locked. It takes the first `held` key after `after`, which may be empty, and
 * copies its name into `last`. `last` is set to an empty string if there is no such key. The record
 * is not deleted. */
MUST_USE enum err session_plan_clean_one(struct plan *plan, struct span id, const char *after,
                                         char last[CONSUL_NAME_MAX]);

#endif
