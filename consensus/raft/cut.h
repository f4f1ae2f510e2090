/* cut.h - removing the oldest entries of the log, and the keys that have expired.
 *
 * Storage decides which entries can go. The leader tells it how far the other servers are, and
 * appends the decision to the log, also while the disk is low (S8). The same reply brings the
 * deletions of expired keys (storage/apply/expiry.h).
 *
 * A peer that is catching up keeps its entries, however many they are, as long as it makes progress
 * (I17): it receives new bytes of a snapshot, or gains on the end of the log. */
#ifndef CONSENSUS_RAFT_CUT_H
#define CONSENSUS_RAFT_CUT_H

#include "consensus/raft/core.h"

raft_rule cut_on_cut; /* CUT_AT */

/* Asks storage from time to time whether a cut is due. */
void cut_tick(struct raft *raft);

#endif
