/* distance.h - what timeouts allow for peers that are far away, or behind a slow link.
 *
 * The process reports its links with a tick. On a local network nothing is added to any timeout. */
#ifndef CONSENSUS_RAFT_DISTANCE_H
#define CONSENSUS_RAFT_DISTANCE_H

#include "consensus/raft/core.h"

/* Notes the round trips, and counts a message that is still arriving as a sign of life: heartbeats
 * and their replies wait behind it. `links` has an element for each slot. */
void distance_on_links(struct raft *raft, const struct raft_link *links);

/* The peer is not connected, so it is not part of the nearest majority. */
void distance_on_link_down(struct raft *raft, uint32_t slot);

#endif
