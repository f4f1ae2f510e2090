/* open_writes.h - the leader's table of pending writes that have a deadline, and its queue of
 * rejections to send.
 *
 * Nothing here appends to the log: see transactions.h. */
#ifndef CONSENSUS_RAFT_OPEN_WRITES_H
#define CONSENSUS_RAFT_OPEN_WRITES_H

#include "consensus/raft/core.h"

/* Copies a proposal with a deadline into the table. Returns false if its writer has used up its
 * share of the table (writer_shares.h). */
bool open_writes_add(struct raft *raft, uint32_t slot, const struct peer_head *head,
                     struct span record);

/* Queues a rejection with `err` for the sender of the write, and calls open_writes_finish. */
void open_writes_refuse(struct raft *raft, struct open_write *write, enum err err);

/* Queues a rejection with `err` for the sender of `record`. */
void open_writes_note_refusal(struct raft *raft, uint32_t slot, uint64_t to,
                              uint64_t to_incarnation, struct span record, enum err err);

/* Frees the write's record, so that it no longer counts against the writer's share of the table.
 * The caller removes the write from the table. */
void open_writes_finish(struct raft *raft, struct open_write *write);

/* Call after each step of the Raft core. A node that is not the leader rejects and drops all
 * pending writes, so that a rejected write never enters a log. In any role, the function then sends
 * queued rejections to at most one sender. The remaining rejections are sent in later steps. */
void open_writes_after_step(struct raft *raft);

void open_writes_close(struct raft *raft);

#endif
