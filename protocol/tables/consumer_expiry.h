/* consumer_expiry.h - PURE: decides when a watcher (a consumer of a key prefix) that has stopped
 * reporting is removed from the named consumers (consumer_set.h).
 *
 * A watcher's row expires only if its silence means that the machine is gone. The row therefore
 * stays if the watcher's certificate is no longer accepted, or if the watcher has not reported
 * since a restore. A watcher also gets more time to report after an outage of the cluster. An
 * expired row is no longer listed, and is removed when a row is added, a public key is revoked or a
 * Raft term begins. */
#ifndef PROTOCOL_TABLES_CONSUMER_EXPIRY_H
#define PROTOCOL_TABLES_CONSUMER_EXPIRY_H

#include "protocol/tables/consumer_set.h"
#include "protocol/tables/revocations.h"

/* The failure text that listings show for a consumer whose public key was revoked. The command
 * `authority revoke` looks for this text. */
#define CONSUMER_LOCKOUT_REVOKED "its key was revoked"

struct consumer_expiry {
    uint64_t ts, history;
    const struct revocations *revocations;
};

/* Returns why the sender of the row's last report cannot report any more, or NULL. */
const char *consumer_expiry_lockout(const struct consumer_expiry *at,
                                    const struct consumer_row *row);

bool consumer_expiry_is_due(const struct consumer_expiry *at, const struct consumer_row *row);

/* Removes the expired rows, and records the removals in `updates`. */
void consumer_expiry_sweep(const struct consumer_expiry *at, struct consumer_set *set,
                           struct bytes *updates);

/* Must be called when the revocations have changed, because a row that was kept past its expiry
 * time may now have to be removed. */
void consumer_expiry_reconsider(struct consumer_set *set);

/* Handles the first entry of a Raft term, which has log time `ts`; `at` describes the preceding
 * entry. Watchers may have been unable to report between the two entries, so the expiry period
 * restarts for each unexpired row whose period is more than half over. */
void consumer_expiry_begin_term(const struct consumer_expiry *at, uint64_t ts,
                                struct consumer_set *set, struct bytes *updates);

#endif
