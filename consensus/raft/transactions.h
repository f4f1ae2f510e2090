/* transactions.h - commits a write that has a deadline in two log entries, so that it either takes
 * effect by its deadline or never takes effect.
 *
 * The leader first commits an entry without the changes (PREPARE), which shows that a majority is
 * storing its entries. After the PREPARE is committed, the leader appends the changes, which act as
 * the commit record. Before that second step the changes are not in any log, so at the deadline the
 * leader can drop them and append an ABORT. A write that a former leader had only prepared has no
 * effect (presumed abort), and a sender that is still waiting proposes the write again. */
#ifndef CONSENSUS_RAFT_TRANSACTIONS_H
#define CONSENSUS_RAFT_TRANSACTIONS_H

#include "consensus/raft/core.h"

/* Appends the changes of each write whose PREPARE is committed, and makes sure that new writes have
 * a PREPARE entry. Call before entries are sent to the followers. */
void transactions_flush(struct raft *raft);
void transactions_tick(struct raft *raft); /* aborts the writes whose deadline has passed */

#endif
