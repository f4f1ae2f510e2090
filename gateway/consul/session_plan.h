/* session_plan.h - PURE: builds the writes that create, renew and end a Consul session.
 *
 * Each function adds its writes to a plan (plan.h), which is an optimistic transaction that is
 * later submitted as one conditional put.
 *
 * A session is stored as a record with its settings, an `alive` key that exists until the session
 * ends, and one `held` key for each lock (layout.h). To free a locked key means to unlock or delete
 * it, depending on the session's settings.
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

/* Ends a session. If the session holds locks, this sets `plan->has_more`, and the caller must then
 * free the locked keys with session_plan_clean. The keys are freed in a separate put, so the
 * session ends even if a validator rejects the writes to those keys.
 *
 * A token that may not use the session gets ERR_DENIED, unless the session holds locks and the
 * token may write every locked key. */
MUST_USE enum err session_plan_destroy(struct plan *plan, struct span id);

/* Frees a batch of the keys that an ended session has locked, and sets `plan->has_more` if more
 * keys remain. The plan that frees the last keys also deletes the session record. Does nothing if
 * the session is alive. */
MUST_USE enum err session_plan_clean(struct plan *plan, struct span id);

/* Like session_plan_clean, but frees a single key and never deletes the session record. This lets
 * the caller skip a key that cannot be written and still free the remaining keys.
 *
 * The function processes the session's first `held` key whose name sorts after `after`. Pass an
 * empty string to start at the beginning. The name of the processed `held` key is copied into
 * `last`. If no `held` key follows `after`, `last` is set to an empty string. */
MUST_USE enum err session_plan_clean_one(struct plan *plan, struct span id, const char *after,
                                         char last[CONSUL_NAME_MAX]);

#endif
