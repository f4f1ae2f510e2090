/* open_writes.h - the writes with a deadline that the leader holds, and the refusals of such
 * writes.
 *
 * Nothing here appends to the log: see transactions.h. */
#ifndef CONSENSUS_RAFT_OPEN_WRITES_H
#define CONSENSUS_RAFT_OPEN_WRITES_H

#include "consensus/raft/core.h"

/* Copies a proposal with a deadline. Returns false if its writer has too many. */
bool open_writes_add(struct raft *raft, uint32_t slot, const struct peer_head *head,
                     struct span record);

/* The sender of the write gets this error. The write is closed. */
void open_writes_refuse(struct raft *raft, struct open_write *write, enum err err);

/* The sender of this put gets this error. */
void open_writes_note_refusal(struct raft *raft, uint32_t slot, uint64_t to,
                              uint64_t to_incarnation, struct span record, enum err err);

/* Frees the record, and the write no longer counts. The caller removes it from the table. */
void open_writes_finish(struct raft *raft, struct open_write *write);

/* After each step: a node that does not lead drops all writes, so that a refused one never enters
 * a log. Sends the refusals for one sender; those for others follow in the next steps. */
void open_writes_after_step(struct raft *raft);

void open_writes_close(struct raft *raft);

#endif
