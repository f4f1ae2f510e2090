/* row_lock.h - PURE: recognizes keys that serve as locks, which a publish or rollback of a whole
 * prefix must not change.
 *
 * Only the row is examined, because the writer may not be allowed to read the keys that store
 * Consul sessions. The header and key names match gateway/consul/layout.h. */
#ifndef DELIVERY_FORMAT_ROW_LOCK_H
#define DELIVERY_FORMAT_ROW_LOCK_H

#include "client/changeagent.h"

#define ROW_LOCK_HEADER         "changeagent-lock" /* set by `changeagent lock` */
#define ROW_LOCK_SESSION_HEADER "consul-session"

enum row_lock {
    ROW_LOCK_NONE,
    ROW_LOCK_TTL, /* any key with a TTL may be a lock */
    ROW_LOCK_SEMAPHORE,
    ROW_LOCK_SESSION_STATE,
    ROW_LOCK_SESSION,
};

/* Returns ROW_LOCK_NONE for NULL. */
enum row_lock row_lock_of(const struct ca_row *row);

static inline bool row_is_lock(const struct ca_row *row)
{
    return row_lock_of(row) != ROW_LOCK_NONE;
}

/* Like row_is_lock, but a key with a TTL counts only if it has ROW_LOCK_HEADER or stores Consul
 * session state. Use this narrower test when the user has asked to replace or delete the key. */
bool row_has_lock_holder(const struct ca_row *row);

/* Returns the words that follow "because" in a message about a lock, such as "it has a TTL". */
const char *row_lock_reason(const struct ca_row *row);

/* Returns true if a Consul session holds the key, or has held it at any time since the key was
 * created. */
bool row_lock_was_acquired(const struct ca_row *row);

#endif
