#include "consensus/raft/transactions.h"

#include "consensus/raft/cluster_clock.h"
#include "consensus/raft/open_writes.h"
#include "consensus/raft/proposals.h"
#include "consensus/raft/put_checks.h"

/* Appends an ABORT entry for the write, and sends a rejection to the write's sender. There are two
 * exceptions.
 *
 * During a leadership transfer the log must not grow, so only the rejection is sent.
 *
 * Outside a transfer, a write that arrived after its deadline gets only the ABORT, because it may
 * be a retry of a write that succeeded. Its sender learns the outcome when the ABORT is applied. */
static void abort_write(struct raft *raft, struct open_write *write)
{
    struct entry entry;
    bool gets_outcome = write->late && !core_is_transferring(raft);
    if (!core_is_transferring(raft) &&
        entry_decode(bytes_span(&write->record), &entry) == ERR_NONE) {
        struct entry abort = {.kind = ENTRY_ABORT, .born = entry.born, .scope = entry.scope};
        abort.flags = entry.flags & ENTRY_CERTIFIED;
        memcpy(abort.txid, entry.txid, sizeof abort.txid);
        memcpy(abort.writer, entry.writer, sizeof abort.writer);
        proposals_append(raft, &abort);
        raft->dirty = true;
    }
    if (gets_outcome)
        open_writes_finish(raft, write);
    else
        open_writes_refuse(raft, write, ERR_ABORTED);
}

/* Returns true if an entry appended now would get a timestamp after the write's deadline. */
static bool is_late(const struct raft *raft, const struct open_write *write)
{
    uint64_t deadline = entry_deadline_of(bytes_span(&write->record));
    return cluster_clock_log_time(raft) > deadline || raft->log.last_ts >= deadline;
}

static bool is_prepared(const struct raft *raft, const struct open_write *write)
{
    return write->prepared != 0 && write->prepared <= raft->commit;
}

/* Queues the write for validation again, because the validators have changed since the write was
 * validated. */
static void judge_again(struct raft *raft, struct open_write *write)
{
    const struct peer_head head = {.from = write->to, .from_incarnation = write->to_incarnation};
    if (put_checks_add(raft, write->slot, &head, bytes_span(&write->record)))
        open_writes_finish(raft, write);
    else
        open_writes_refuse(raft, write, ERR_BUSY);
}

/* Appends the changes of all writes whose PREPARE is committed in this term. */
static void commit_prepared(struct raft *raft)
{
    struct open_writes *open = &raft->open_writes;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < open->count; i++) {
        struct open_write *write = &open->at[i];
        if (!is_prepared(raft, write)) {
            open->at[kept++] = *write;
        } else if (!put_checks_allow(raft, write->verdict)) {
            judge_again(raft, write);
        } else if (is_late(raft, write)) {
            abort_write(raft, write);
        } else {
            proposals_append_record(raft, bytes_span(&write->record));
            open_writes_finish(raft, write);
        }
    }
    open->count = kept;
}

/* Assigns a PREPARE entry to the new writes. Any entry appended since the last transactions_flush
 * can serve as the PREPARE, because it had not been sent to the followers when these writes
 * arrived. If there is no such entry, appends a no-op. */
static void prepare_new(struct raft *raft)
{
    struct open_writes *open = &raft->open_writes;
    uint32_t first = open->count;
    while (first > 0 && open->at[first - 1].prepared == 0)
        first--;
    if (first == open->count)
        return;
    if (raft->log.last == open->flushed)
        proposals_append(raft, &(struct entry){.kind = ENTRY_NOOP});
    for (uint32_t i = first; i < open->count; i++)
        open->at[i].prepared = raft->log.last;
}

void transactions_flush(struct raft *raft)
{
    if (raft->open_writes.count > 0 && !core_is_transferring(raft)) {
        commit_prepared(raft);
        prepare_new(raft);
    }
    raft->open_writes.flushed = raft->log.last;
}

void transactions_tick(struct raft *raft)
{
    struct open_writes *open = &raft->open_writes;
    uint32_t kept = 0;
    if (open->count == 0 || raft->now_ms < open->due_ms)
        return;
    open->due_ms = UINT64_MAX;
    for (uint32_t i = 0; i < open->count; i++) {
        struct open_write *write = &open->at[i];
        if (raft->now_ms >= write->end_ms) {
            abort_write(raft, write);
            continue;
        }
        if (write->end_ms < open->due_ms)
            open->due_ms = write->end_ms;
        open->at[kept++] = *write;
    }
    open->count = kept;
}
