/* cut.h - removing the oldest entries of the log, and the keys that have expired.
 *
 * Storage decides which entries can go. The leader tells it how far the other servers are, and
 * appends the decision to the log, also while the disk is low (S8). The same reply brings the
 * deletions of expired keys (storage/apply/expiry.h). */
#ifndef CONSENSUS_RAFT_CUT_H
#define CONSENSUS_RAFT_CUT_H

#include "consensus/raft/core.h"

raft_rule cut_on_cut; /* CUT_AT */

/* Asks storage from time to time whether a cut is due. */
void cut_tick(struct raft *raft);

#endif
