/* put_checks.h - puts that wait at the leader for the verdict of validators.
 *
 * Every put behind a validator entry is judged by a table that contains this entry, also after a
 * change of leader. So each node notes `check_after`: the end of its log when it is loaded, then
 * the index of each validator entry that it appends. A put enters the log only when all up to there
 * is applied here, and its verdict is that new. Who is asked, and how, is decided in validator/.
 *
 * A put does not overtake an earlier one of the same sender. The index field of a proposal, which
 * the leader overwrites, identifies the sender; 0 means that the put needs no order. */
#ifndef CONSENSUS_RAFT_PUT_CHECKS_H
#define CONSENSUS_RAFT_PUT_CHECKS_H

#include "consensus/raft/core.h"
#include "protocol/log/entry.h"

/* Until storage has reported the table, there may be validators. */
#define PUT_CHECKS_UNKNOWN UINT64_MAX

/* Without validators these two comparisons are all that a put costs. */
static inline bool put_checks_are_needed(const struct raft *raft)
{
    return raft->put_checks.validators > 0 || raft->applied < raft->put_checks.after ||
           raft->put_checks.count > 0;
}

/* True if a put with a verdict as of this log index may be appended now; 0: it has none. */
bool put_checks_allow(const struct raft *raft, uint64_t verdict);

/* This record was appended to the log. */
static inline void put_checks_on_append(struct raft *raft, struct span record)
{
    if (entry_kind_of(record) == ENTRY_VALIDATOR)
        raft->put_checks.after = entry_index_of(record);
}

/* Copies a put, to be judged. Returns false if its writer has too many waiting. */
bool put_checks_add(struct raft *raft, uint32_t slot, const struct peer_head *head,
                    struct span record);

void put_checks_flush(struct raft *raft);      /* asks, and appends what may enter the log */
void put_checks_tick(struct raft *raft);       /* ends those that wait for too long */
void put_checks_after_step(struct raft *raft); /* a node that does not lead refuses all */
void put_checks_close(struct raft *raft);

/* The put does not wait any more, or its sender gets this error. The caller removes it. */
void put_checks_finish(struct raft *raft, struct put_check *check);
void put_checks_refuse(struct raft *raft, struct put_check *check, enum err err);

raft_rule put_checks_on_checked; /* CHECKED */
raft_rule put_checks_on_checker; /* the process that asks the validators was started or lost */

#endif
