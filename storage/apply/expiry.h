/* expiry.h - PURE: decides when a key with a TTL (protocol/log/ttl.h) expires, and encodes its
 * deletion.
 *
 * Only the leader decides. The deletion is an ordinary put on the condition that the key is
 * unchanged, so every node gets the same result. If a renewal of the key precedes the deletion in
 * the log, the deletion has no effect.
 *
 * A key is due to expire when two rules are met. First, the log time has reached the key's expiry
 * time. Second, min(TTL, TTL_GUARANTEED_S) has passed on the leader's monotonic clock, both since
 * the leader applied the key's change and since it became leader. The second rule keeps a jump of
 * the clocks from ending a lock early, and gives lock holders time to renew after an election.
 * storage/keys/expiries.h keeps track of the keys that have a TTL. */
#ifndef STORAGE_APPLY_EXPIRY_H
#define STORAGE_APPLY_EXPIRY_H

#include "protocol/log/change.h"

/* The resolution and length of the ring in struct applied_times. The ring must span more than
 * TTL_GUARANTEED_S. */
enum { EXPIRY_STEP_MS = 100, EXPIRY_STEPS = 320 };

/* Records when this node applied changes, by the monotonic clock. A zeroed struct is empty. */
struct applied_times {
    struct {
        uint64_t before_ms, last_id;
    } steps[EXPIRY_STEPS]; /* a ring */
    uint64_t count;
};

/* Notes that all changes up to `last_id` are applied. */
void applied_times_add(struct applied_times *times, uint64_t now_ms, uint64_t last_id);

struct expiry {
    uint64_t due_ts; /* log time */
    uint64_t id, ttl_s;
};

struct expiry_clocks {
    uint64_t log_ts;
    /* The time on the monotonic clock, and how long this node has been the leader. */
    uint64_t now_ms, leading_ms;
    const struct applied_times *applied;
};

/* Returns the expiry of a change with this id and time. The result's ttl_s is 0 if the change has
 * no TTL. */
struct expiry expiry_of(const struct change *change, uint64_t id, uint64_t ts);

bool expiry_is_due(const struct expiry *expiry, const struct expiry_clocks *clocks);

/* Returns true if the key belongs to a Consul session and must not expire yet. As in Consul, a new
 * leader restarts the full TTL of each session. */
bool expiry_is_restarted(struct span key, uint64_t ttl_s, const struct expiry_clocks *clocks);

/* Collects deletions into the bodies of entries. A zeroed batch is empty. */
struct expiry_batch {
    struct bytes bodies; /* msgpack bins, one after the other */
    struct bytes conditions, changes;
    uint32_t count; /* the number of deletions not yet moved into a body */
};

void expiry_batch_close(struct expiry_batch *batch);

/* Adds a deletion of the key of `change`, on the condition that `id` is still the key's newest
 * change. */
void expiry_batch_add(struct expiry_batch *batch, const struct change *change, uint64_t id);

/* Moves the remaining deletions into a body. */
void expiry_batch_finish(struct expiry_batch *batch);

#endif
