/* leader.h - what a leader does on each tick and each flush, and in which order. A flush is the
 * last input to the Raft core in an iteration of the event loop.
 *
 * This module decides when to step down, and calls the other parts of the core. Entries are sent
 * and committed by replication.h. */
#ifndef CONSENSUS_RAFT_LEADER_H
#define CONSENSUS_RAFT_LEADER_H

#include "consensus/raft/core.h"

/* Runs the leader's periodic work. Steps down if no quorum responds, or if the local disk hangs or
 * is full. */
raft_rule leader_on_tick;
raft_rule leader_on_flush;

#endif
