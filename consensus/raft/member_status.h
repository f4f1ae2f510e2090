/* member_status.h - the member list for clients, and what a change waits for.
 *
 * Only a leader knows the progress of the others, and when each was heard. */
#ifndef CONSENSUS_RAFT_MEMBER_STATUS_H
#define CONSENSUS_RAFT_MEMBER_STATUS_H

#include "consensus/raft/core.h"

/* Appends a msgpack array of maps (docs/internals/protocol.md). */
void member_status_pack(const struct raft *raft, struct bytes *out);

/* Lends until the next step, for people, what the pending change waits for; empty: none is
 * pending. */
const char *member_status_waits_for(struct raft *raft);

#endif
