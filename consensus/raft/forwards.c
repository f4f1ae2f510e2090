#include "consensus/raft/forwards.h"

#include "protocol/log/entry.h"
#include "protocol/log/inheritance.h"

enum {
    RECORD_BYTES_MIN = 1024, /* smaller records are cheap to send twice */
    ENTRIES_SEARCHED = 64,
    RECEIVING_LASTS_MS = 2000,
    /* A forwarded write may be lost silently, so a retry is let through after WAIT_MS plus the time
     * that the record needs to reach the leader and come back at 200 kbit/s. */
    WAIT_MS = 15000,
    BYTES_PER_MS = 12,
};

static bool is_link_slow(const struct raft *raft)
{
    const struct peer *leader = &raft->peers.at[raft->leader];
    bool was_receiving =
        leader->receiving_ms != 0 && raft->now_ms < leader->receiving_ms + RECEIVING_LASTS_MS;
    return leader->is_connected && (leader->round_trip_ms > 0 || was_receiving);
}

static struct forwarded *find(struct forwards *forwards, struct span record)
{
    for (uint32_t i = 0; i < forwards->count; i++)
        if (memcmp(forwards->at[i].txid, entry_txid_of(record), TXID_SIZE) == 0 &&
            forwards->at[i].scope == entry_scope_of(record))
            return &forwards->at[i];
    return NULL;
}

/* Forgets the forwarded writes that have timed out or are committed. Forgets all writes if
 * `raft->epoch` has changed, which means that the leader changed or the link to the leader broke.
 * In that case messages may have been lost, and the api process proposes its pending writes again.
 *
 * A write is forgotten as soon as it is committed, without waiting for it to be applied. If its
 * entry turns out to be stale (see may_follow_stale), the api retries the write, and that retry can
 * arrive before storage reports the entry as applied. */
static void remove_finished(struct raft *raft)
{
    struct forwards *forwards = &raft->forwards;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < forwards->count && forwards->epoch == raft->epoch; i++)
        if (raft->now_ms < forwards->at[i].due_ms && raft->commit < forwards->at[i].index)
            forwards->at[kept++] = forwards->at[i];
    forwards->count = kept;
    forwards->epoch = raft->epoch;
}

bool forwards_admit(struct raft *raft, struct span record)
{
    struct forwards *forwards = &raft->forwards;
    if (record.size < RECORD_BYTES_MIN)
        return true;
    remove_finished(raft);
    if (find(forwards, record) != NULL)
        return !is_link_slow(raft);
    if (forwards->count == RAFT_FORWARDS_MAX || !raft->peers.at[raft->leader].is_connected)
        return true;
    struct forwarded *added = &forwards->at[forwards->count++];
    *added = (struct forwarded){.scope = entry_scope_of(record),
                                .index = UINT64_MAX,
                                .due_ms = raft->now_ms + WAIT_MS + record.size / BYTES_PER_MS};
    memcpy(added->txid, entry_txid_of(record), TXID_SIZE);
    return true;
}

/* Returns the first log index at which to search for an earlier copy of a write from the sender at
 * `slot`. Only entries from which the sender can still learn the outcome are searched: uncommitted
 * entries, and entries that the sender had not yet stored when it forwarded the write. The second
 * group starts after the sender's match index, because writes and acknowledgements arrive in order
 * on one connection. */
static uint64_t first_unanswered(const struct raft *raft, uint32_t slot)
{
    bool is_known =
        slot != RAFT_SELF && raft->peers.at[slot].match > 0 && !raft->peers.at[slot].probing;
    return min_u64(raft->commit, is_known ? raft->peers.at[slot].match : UINT64_MAX) + 1;
}

static struct span body_of(struct span record)
{
    return SPAN(record.data + ENTRY_HEADER_SIZE, record.size - ENTRY_HEADER_SIZE);
}

/* Returns true if `record` may be a necessary retry, sent because `entry` turned out to be stale.
 *
 * A write can inherit tags and the private flag from existing keys (inheritance.h). Its entry is
 * stale if these values are out of date at apply time, and the write must then be retried. A peer
 * can apply the stale entry and forward the retry before it acknowledges the entry. The retry is
 * recognized by its `inherit` field, or by a body that differs from the entry's. */
static bool may_follow_stale(struct span entry, struct span record)
{
    struct inheritance mark;
    return !span_equal(body_of(entry), body_of(record)) || inheritance_find(body_of(record), &mark);
}

bool forwards_is_replicating(const struct raft *raft, uint32_t slot, struct span record)
{
    if (raft->majority_round_trip_ms == 0 || record.size < RECORD_BYTES_MIN ||
        entry_deadline_of(record) != 0)
        return false;
    uint64_t first = max_u64(first_unanswered(raft, slot), raft->log.held);
    for (uint64_t i = first; i <= raft->log.last && i < first + ENTRIES_SEARCHED; i++) {
        struct span entry = raft_log_record(&raft->log, i);
        if (entry.size == record.size && entry_kind_of(entry) == entry_kind_of(record) &&
            entry_scope_of(entry) == entry_scope_of(record) &&
            memcmp(entry_txid_of(entry), entry_txid_of(record), TXID_SIZE) == 0 &&
            (i > raft->commit || !may_follow_stale(entry, record)))
            return true;
    }
    return false;
}

/* Small entries are looked up too, because a large write that is aborted appears in the log as a
 * small ABORT entry. */
void forwards_on_append(struct raft *raft, struct span record)
{
    struct forwarded *found = find(&raft->forwards, record);
    if (found != NULL)
        found->index = entry_index_of(record);
}

void forwards_on_refusal(struct raft *raft)
{
    raft->forwards.count = 0;
}
