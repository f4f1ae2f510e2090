/* replication.h - the leader sends its log, counts acknowledgements and commits.
 *
 * Raft sections 5.3 and 5.4.2. What enters the log is decided in proposals.h; the follower's side
 * is in follower.h. Inputs only change the state, and a flush sends, so that messages are
 * batched. */
#ifndef CONSENSUS_RAFT_REPLICATION_H
#define CONSENSUS_RAFT_REPLICATION_H

#include "consensus/raft/core.h"

raft_rule replication_on_appended;  /* APPENDED */
raft_rule replication_on_stored;    /* STORED */
raft_rule replication_on_fetched;   /* FETCHED */
raft_rule replication_on_link_down; /* to a peer */

/* Returns the interval of the heartbeats. It is longer while nothing is written. */
uint64_t replication_heartbeat_ms(const struct raft *raft);

/* Marks the peers that are due for a heartbeat. */
void replication_tick(struct raft *raft);

/* Sends each peer its next entries, or a heartbeat. */
void replication_flush(struct raft *raft);

#endif
