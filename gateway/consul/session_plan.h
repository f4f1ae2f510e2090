/* session_plan.h - PURE: the puts that create, renew and end a session.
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
 * free the locked keys with session_plan_clean. They are freed in a separate put, so that a
 * validator that rejects writes to them cannot keep the session alive.
 *
 * A token that may not use the session gets ERR_DENIED, unless the session holds locks and the
 * token may write every locked key. */
MUST_USE enum err session_plan_destroy(struct plan *plan, struct span id);

/* Frees some keys of a session that has ended, and sets `has_more` if others are left. The plan
 * that frees the last keys also deletes the session record. Does nothing for a session that is
 * alive. */
MUST_USE enum err session_plan_clean(struct plan *plan, struct span id);

/* Frees only one key of a session that has ended, so that a key that cannot be written does not
 * keep the others locked. Processes the session's first `held` key whose name sorts after the
 * string `after`, which may be empty, and copies that name into `last`. `last` is set to an empty
 * string if there is no such key. The record is not deleted. */
MUST_USE enum err session_plan_clean_one(struct plan *plan, struct span id, const char *after,
                                         char last[CONSUL_NAME_MAX]);

#endif
