/* throttle.h - the leader slows writers while a voter catches up from the log on disk.
 *
 * A voter that receives old entries more slowly than new ones are written would never catch up, and
 * the cluster could not lose another voter without a long pause. So while such a voter is receiving
 * entries, the commit index advances by at most half as many bytes as the voter is sent, plus
 * THROTTLE_BYTES_PER_MS. This byte allowance is called the voter's credit. Delaying commits delays
 * the replies to writers. To keep writers from timing out, a commit is never delayed by more than
 * THROTTLE_WAIT_MS. Committing later is always safe. A voter that is down or stuck does not slow
 * writers. */
#ifndef CONSENSUS_RAFT_THROTTLE_H
#define CONSENSUS_RAFT_THROTTLE_H

#include "consensus/raft/core.h"

enum {
    THROTTLE_BYTES_PER_MS = 1000,
    THROTTLE_MS = 1000,            /* throttling lasts this long after throttle_on_page */
    THROTTLE_CREDIT_MAX = 4 << 20, /* bytes */
    THROTTLE_WAIT_MS = 500,        /* the longest that a commit waits */
};

/* Call when a page of old entries is sent to a peer that has acknowledged all earlier entries. */
void throttle_on_page(const struct raft *raft, struct peer *peer, size_t bytes);

/* Returns true if the commit index may advance to `index` now. If so, deducts the size of the
 * entries from the credit of each voter that is catching up. */
bool throttle_admits(struct raft *raft, uint64_t index);

#endif
