/* cluster_clock.h - the time for new log entries.
 *
 * Log time never falls, and outcomes, holds and retention expire by it. One wrong clock must
 * neither drag it ahead nor hold it back, so the leader uses its own clock only while that is close
 * to the clocks of a majority.
 *
 * Log time is ahead of all clocks after these were wrong and have been set back. It then goes on
 * with the monotonic clock, a little slower, so that the clocks reach it in the end. */
#ifndef CONSENSUS_RAFT_CLUSTER_CLOCK_H
#define CONSENSUS_RAFT_CLUSTER_CLOCK_H

#include "consensus/raft/core.h"

/* A voter has reported its clock; 0: it did not. */
void cluster_clock_on_peer_time(const struct raft *raft, struct peer *peer, uint64_t wall_ns);

/* The leader's clock; if that is too far off, the time that the clocks of a majority have reached,
 * and 0 while too few are known. */
uint64_t cluster_clock_now(const struct raft *raft);

/* The same at any node, as the leader has reported it; 0 without a leader or a report. Unlike log
 * time it falls when the clocks are set back. */
uint64_t cluster_clock_reported(const struct raft *raft);

/* The time that an entry would get now. */
uint64_t cluster_clock_log_time(const struct raft *raft);

/* The same at any node, as far as the leader has reported it; 0: it has not. */
uint64_t cluster_clock_log_now(const struct raft *raft);

/* How far log time is ahead of the clocks of a majority, or at a follower of the own clock; 0: at
 * most 10 s. */
uint64_t cluster_clock_ahead_ms(const struct raft *raft);

/* True: the clock of this follower is more than 10 s ahead of the time that its leader reports. */
bool cluster_clock_is_fast(const struct raft *raft);

/* After each step: notes when the last entry was appended. */
void cluster_clock_after_step(struct raft *raft);

#endif
