/* transfer.h - leadership transfer (thesis section 3.10, I14).
 *
 * The leader stops taking proposals, brings one voter up to date and tells it to campaign at once,
 * without a pre-vote; the other voters let it, although they hear a leader. Proposals are held
 * meanwhile. If the transfer fails they enter the log; if it succeeds, each api repeats its own to
 * the new leader.
 *
 * A drained node transfers leadership whenever another node can take it, and campaigns only long
 * after the others should have. */
#ifndef CONSENSUS_RAFT_TRANSFER_H
#define CONSENSUS_RAFT_TRANSFER_H

#include "consensus/raft/core.h"

raft_rule transfer_on_transfer;    /* TRANSFER, at the leader */
raft_rule transfer_refuse;         /* TRANSFER, at any other node */
raft_rule transfer_on_timeout_now; /* TIMEOUT_NOW, at a follower */
raft_rule transfer_on_drain;       /* in every role */

/* Starts a transfer to this node; 0: to the voter with most of the log.
 * ERR_BUSY: another one is running.
 * ERR_NOT_FOUND: there is no such voter, or no other one.
 * ERR_NOT_READY: it has not replied lately.
 * ERR_DRAINED: it does not want to lead. */
MUST_USE enum err transfer_begin(struct raft *raft, uint64_t node);

void transfer_flush(struct raft *raft); /* sends TIMEOUT_NOW once the target has everything */
void transfer_tick(struct raft *raft);  /* repeats it, and gives up after an election timeout */

/* A leader tries to transfer if it is drained, or if corruption keeps it from serving a peer.
 */
void transfer_drain_tick(struct raft *raft);

/* The transfer fails if the link to its target is down. */
void transfer_link_down(struct raft *raft, uint32_t slot);

/* Forgets the transfer if this node no longer leads. */
void transfer_after_step(struct raft *raft);

#endif
