/* follower.h - what a follower does with the leader's entries, and every node that does not lead
 * with proposals.
 *
 * Raft section 5.3. Entries are acknowledged when they are durable. The leader's side is in
 * replication.h. */
#ifndef CONSENSUS_RAFT_FOLLOWER_H
#define CONSENSUS_RAFT_FOLLOWER_H

#include "consensus/raft/core.h"

raft_rule follower_on_append;          /* APPEND */
raft_rule follower_on_stored;          /* STORED */
raft_rule follower_on_propose;         /* PROPOSE: forwarded to the leader */
raft_rule follower_refuse_propose;     /* PROPOSE, while storage is not loaded */
raft_rule follower_refuse_forward;     /* FORWARD, to a node that does not lead */
raft_rule follower_on_forward_refused; /* FORWARD_REFUSED */
raft_rule follower_on_flush;

/* The sender of this message leads its term: this node follows it. */
void follower_accept_leader(struct raft *raft, const struct raft_input *in);

/* Called for every message of another server. A node without a configuration has taken the cluster
 * id from its last leader; it forgets it when another cluster sends a message and that leader is
 * silent. */
void follower_check_cluster(struct raft *raft, const struct peer_head *head);

/* Refuses the proposals that were to be forwarded in an epoch that has ended. */
void follower_after_step(struct raft *raft);

#endif
