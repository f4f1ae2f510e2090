/* consumer_expiry.h - PURE: when the name of a watcher expires.
 *
 * A name expires only if the silence of its watcher means that the machine is gone. It therefore
 * stays if its certificate is no longer accepted, or if it has not reported since a restore, and it
 * gets more time after an outage of the cluster. An expired row is no longer listed, and is removed
 * when a row is added, a key is revoked or a term begins. */
#ifndef PROTOCOL_TABLES_CONSUMER_EXPIRY_H
#define PROTOCOL_TABLES_CONSUMER_EXPIRY_H

#include "protocol/tables/consumer_set.h"
#include "protocol/tables/revocations.h"

/* Listings have this as the failure of a rejected consumer, and `authority revoke` looks for it. */
#define CONSUMER_LOCKOUT_REVOKED "its key was revoked"

struct consumer_expiry {
    uint64_t ts, history;
    const struct revocations *revocations;
};

/* Returns why the sender of the row's last report cannot report any more, or NULL. */
const char *consumer_expiry_lockout(const struct consumer_expiry *at,
                                    const struct consumer_row *row);

bool consumer_expiry_is_due(const struct consumer_expiry *at, const struct consumer_row *row);

/* Removes the expired rows, and appends their updates. */
void consumer_expiry_sweep(const struct consumer_expiry *at, struct consumer_set *set,
                           struct bytes *updates);

/* Must be called when the revocations have changed, because a row that was kept past its expiry
 * time may now have to be removed. */
void consumer_expiry_reconsider(struct consumer_set *set);

/* Begins a term at log time `ts`; `at` describes the preceding entry. Watchers may have been unable
 * to report between the two entries, so the expiry period restarts for each row that has used more
 * than half of it. */
void consumer_expiry_begin_term(const struct consumer_expiry *at, uint64_t ts,
                                struct consumer_set *set, struct bytes *updates);

#endif
