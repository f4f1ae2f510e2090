/* catchup.h - sending a snapshot to a peer that needs entries which are cut, or too many of them.
 *
 * Slices go from storage here to storage there, in a limited window and, while clients write, at a
 * limited rate. Lost ones are repeated from the offset that the receiver reports. The files are the
 * business of storage/snapshot; entries are sent by replication.h. */
#ifndef CONSENSUS_RAFT_CATCHUP_H
#define CONSENSUS_RAFT_CATCHUP_H

#include "consensus/raft/core.h"

enum {
    CATCHUP_SLICE_BYTES = 256 << 10,
    CATCHUP_WINDOW_BYTES = 4 << 20, /* requested, but not received by the peer */
    CATCHUP_RETRY_MS = 500,   /* without news of slices that must have arrived, they are repeated */
    CATCHUP_RECHECK_MS = 100, /* between two questions whether it is made, or installed */
    CATCHUP_FAILED_MS = 5000, /* the same after an error, such as a full disk */
    CATCHUP_IDLE_MS = 1000,   /* without a proposal for so long there is no rate limit */
    CATCHUP_ENTRIES_DEFAULT = 131072, /* one segment: fewer entries are cheaper than a snapshot */
};

raft_rule catchup_on_part;           /* at the leader */
raft_rule catchup_on_snapshot_taken; /* at the leader */
raft_rule catchup_on_snapshot;       /* at any other node */
raft_rule catchup_on_written;        /* at any other node */

/* Starts to send a snapshot, unless one is being sent already. */
void catchup_begin(struct raft *raft, uint32_t slot, const char *why);

/* The peer has lost its state, but not its log: entries and acknowledgements go on meanwhile. */
void catchup_begin_state(struct raft *raft, uint32_t slot);

/* True if the peer lacks so much that a snapshot is cheaper than entries. Never after a snapshot.
 */
bool catchup_is_cheaper(const struct raft *raft, const struct peer *peer);

void catchup_flush(struct raft *raft); /* requests the next slices from storage */
void catchup_tick(struct raft *raft);
void catchup_link_down(struct raft *raft, struct peer *peer);

/* When catchup_tick is due; UINT64_MAX: it is not. */
uint64_t catchup_due_ms(const struct raft *raft);

#endif
