/* forwards.h - recognizes retries of a write that is still crossing a slow link.
 *
 * A client retries a write that takes more than a few seconds. Each retry would be queued after the
 * original, and delay all other writes. Dropping a retry is safe, because the protocol tolerates
 * the loss of any message. */
#ifndef CONSENSUS_RAFT_FORWARDS_H
#define CONSENSUS_RAFT_FORWARDS_H

#include "consensus/raft/core.h"

/* Returns false if an earlier copy of this proposal is still in flight. Otherwise the caller
 * forwards it to the leader, which must be known. */
bool forwards_admit(struct raft *raft, struct span record);

/* Called at the leader. Returns true if the proposal duplicates a log entry that is still being
 * replicated, either to a distant majority or to the peer at `slot`, which forwarded the
 * proposal. */
bool forwards_is_replicating(const struct raft *raft, uint32_t slot, struct span record);

/* Call for each entry received from the leader. Records the log index of a forwarded write. */
void forwards_on_append(struct raft *raft, struct span record);

/* Call when the leader rejects writes. Forgets all forwarded writes, so that their retries reach
 * the leader. */
void forwards_on_refusal(struct raft *raft);

#endif
