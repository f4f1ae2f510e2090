/* leader.h - what a leader does on each tick and each flush, and in which order.
 *
 * It decides when to step down, and calls the other parts of the core. Entries are sent and
 * committed by replication.h. */
#ifndef CONSENSUS_RAFT_LEADER_H
#define CONSENSUS_RAFT_LEADER_H

#include "consensus/raft/core.h"

/* Steps down without a quorum, or if the disk hangs or is full. */
raft_rule leader_on_tick;
raft_rule leader_on_flush;

#endif
