/* proposals.h - what enters the leader's log, and with which time.
 *
 * Entries are appended in memory; a flush stores and sends them (replication.h). */
#ifndef CONSENSUS_RAFT_PROPOSALS_H
#define CONSENSUS_RAFT_PROPOSALS_H

#include "consensus/raft/core.h"
#include "protocol/log/entry.h"

/* Appends an entry of the leader itself, such as a no-op, a configuration or a cut. */
void proposals_append(struct raft *raft, const struct entry *entry);

/* Appends the record of a proposal. */
void proposals_append_record(struct raft *raft, struct span record);

/* The election is won: this node leads, and appends the first entry of its term (Raft section
 * 8). */
void proposals_begin_term(struct raft *raft);

/* Appends as many proposals as the limits allow, and refuses the others, towards the api (slot
 * RAFT_SELF) or a peer. */
void proposals_take(struct raft *raft, uint32_t slot, const struct peer_head *head,
                    struct span records);

raft_rule proposals_on_propose; /* PROPOSE */
raft_rule proposals_on_forward; /* FORWARD */

#endif
