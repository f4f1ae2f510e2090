/* throttle.h - the leader slows writers while a voter catches up from the log on disk.
 *
 * A voter that takes old entries more slowly than new ones are written would never catch up, and
 * the cluster could not lose another voter without a long pause. So while such a voter takes
 * entries, the commit index advances by at most half as many bytes, plus THROTTLE_BYTES_PER_MS.
 * Writers then get their replies later. So that they do not time out, everything that waits is
 * committed after THROTTLE_WAIT_MS in any case. Committing later is always safe. A voter that is
 * down or stuck slows nobody. */
#ifndef CONSENSUS_RAFT_THROTTLE_H
#define CONSENSUS_RAFT_THROTTLE_H

#include "consensus/raft/core.h"

enum {
    THROTTLE_BYTES_PER_MS = 1000,
    THROTTLE_MS = 1000,            /* after the last page that the voter was ready for */
    THROTTLE_CREDIT_MAX = 4 << 20, /* bytes */
    THROTTLE_WAIT_MS = 500,        /* the longest that a commit waits */
};

/* The peer has acknowledged all earlier entries, and gets a page of old ones. */
void throttle_on_page(const struct raft *raft, struct peer *peer, size_t bytes);

/* Returns true if the commit index may advance to `index` now, and accounts for that. */
bool throttle_admits(struct raft *raft, uint64_t index);

#endif
