/* distance.h - extends timeouts for peers that are far away or connected by a slow link.
 *
 * The consensus process passes the state of its links to the Raft core as part of a tick. On a
 * local network nothing is added to any timeout. */
#ifndef CONSENSUS_RAFT_DISTANCE_H
#define CONSENSUS_RAFT_DISTANCE_H

#include "consensus/raft/core.h"

/* Records the round-trip times. A message that is still arriving counts as a sign of life, because
 * heartbeats and their replies are queued after it. `links` has an element for each peer, in the
 * order of the core's table of peers. */
void distance_on_links(struct raft *raft, const struct raft_link *links);

/* Marks the peer as disconnected, and recomputes the round-trip time to the nearest majority
 * without this peer. */
void distance_on_link_down(struct raft *raft, uint32_t slot);

#endif
