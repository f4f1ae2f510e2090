/* forwards.h - the writes that a follower has forwarded over a slow link, and not yet applied.
 *
 * A client repeats a write that takes more than a few seconds. Each copy would wait behind the
 * first one, and cross the link twice. Dropping it is safe, because any message may be lost. */
#ifndef CONSENSUS_RAFT_FORWARDS_H
#define CONSENSUS_RAFT_FORWARDS_H

#include "consensus/raft/core.h"

/* Returns false if an earlier copy of this proposal is still in flight. Otherwise the caller
 * forwards it to the leader, which must be known. */
bool forwards_admit(struct raft *raft, struct span record);

/* The leader has sent this entry. */
void forwards_on_append(struct raft *raft, struct span record);

/* The leader has rejected some writes, so their next copies must reach it. */
void forwards_on_refusal(struct raft *raft);

#endif
