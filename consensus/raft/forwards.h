/* forwards.h - recognizes retries of a write that is still crossing a slow link.
 *
 * A client retries a write that takes more than a few seconds. Each retry would be queued after the
 * original, and delay all other writes. Dropping a retry is safe, because the protocol tolerates
 * the loss of any message. */
#ifndef CONSENSUS_RAFT_FORWARDS_H
#define CONSENSUS_RAFT_FORWARDS_H

#include "consensus/raft/core.h"

/* Returns false if an earlier copy of this proposal is still in flight. Returns true if the caller
 * should forward the proposal to the leader. Call only while the leader is known. */
bool forwards_admit(struct raft *raft, struct span record);

/* Called at the leader. Returns true if the proposal duplicates a log entry that is still being
 * replicated, either to a distant majority or to the peer that forwarded the proposal. `slot` is
 * that peer's index in the table of peers. */
bool forwards_is_replicating(const struct raft *raft, uint32_t slot, struct span record);

/* Call for each entry received from the leader. If the entry belongs to a write that this node
 * forwarded, records the entry's log index. */
void forwards_on_append(struct raft *raft, struct span record);

/* Call when the leader rejects writes. Forgets all forwarded writes, so that their retries reach
 * the leader. */
void forwards_on_refusal(struct raft *raft);

#endif
