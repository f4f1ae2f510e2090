/* put_checks.h - holds puts (client writes) at the leader until the validators have accepted or
 * rejected them. The validators' decision is called the verdict.
 *
 * A validator entry is a log entry that changes the table of validators. Every later put must be
 * validated against a table that includes that change, even after a change of leader. Each node
 * therefore tracks `put_checks.after`: initially the last index of the loaded log, then the index
 * of each validator entry that it appends. A put enters the log only if this node has applied the
 * log up to `after`, and the put was validated against the table as of `after` or later. The code
 * in validator/ decides which validators are called, and how.
 *
 * A put does not overtake an earlier put from the same sender. Until the leader assigns a log
 * index, the index field of a proposal holds an id of the sender, or 0 if the put needs no
 * ordering. */
#ifndef CONSENSUS_RAFT_PUT_CHECKS_H
#define CONSENSUS_RAFT_PUT_CHECKS_H

#include "consensus/raft/core.h"
#include "protocol/log/entry.h"

/* The value of `put_checks.validators` until storage has reported the validator table. Meanwhile,
 * puts are handled as if validators exist. */
#define PUT_CHECKS_UNKNOWN UINT64_MAX

/* Returns true if a put must go through put_checks_add. Without validators, this test is the only
 * overhead for a put. */
static inline bool put_checks_are_needed(const struct raft *raft)
{
    return raft->put_checks.validators > 0 || raft->applied < raft->put_checks.after ||
           raft->put_checks.count > 0;
}

/* Returns true if a put may be appended now. `verdict` is the log index as of which the put was
 * validated, or 0 if it has not been validated. */
bool put_checks_allow(const struct raft *raft, uint64_t verdict);

/* Call for each record that is appended to the log. */
static inline void put_checks_on_append(struct raft *raft, struct span record)
{
    if (entry_kind_of(record) == ENTRY_VALIDATOR)
        raft->put_checks.after = entry_index_of(record);
}

/* Queues a copy of a put for validation. Returns false if its writer has too many puts waiting. */
bool put_checks_add(struct raft *raft, uint32_t slot, const struct peer_head *head,
                    struct span record);

void put_checks_flush(struct raft *raft);      /* requests verdicts; appends accepted puts */
void put_checks_tick(struct raft *raft);       /* times out puts that have waited too long */
void put_checks_after_step(struct raft *raft); /* rejects all waiting puts if not the leader */
void put_checks_close(struct raft *raft);

/* put_checks_finish frees a waiting put. put_checks_refuse first queues a rejection with `err` for
 * its sender. In both cases, the caller removes the put from the table. */
void put_checks_finish(struct raft *raft, struct put_check *check);
void put_checks_refuse(struct raft *raft, struct put_check *check, enum err err);

raft_rule put_checks_on_checked; /* handles a verdict (the CHECKED message) */
raft_rule put_checks_on_checker; /* handles the start or loss of the validator process */

#endif
