#include "consensus/raft/open_writes.h"

#include "consensus/raft/cluster_clock.h"
#include "protocol/log/entry.h"

static const uint64_t MS_NS = 1000000;

/* A queued rejection of a write, which has not been sent yet. */
struct refused_write {
    uint32_t slot;
    enum err err;
    uint64_t to, to_incarnation, scope;
    uint8_t txid[TXID_SIZE];
};

bool open_writes_add(struct raft *raft, uint32_t slot, const struct peer_head *head,
                     struct span record)
{
    struct open_writes *open = &raft->open_writes;
    if (!writer_shares_add(&open->shares, record, RAFT_OPEN_WRITES_MAX, RAFT_WAITING_BYTES))
        return false;
    if (open->at == NULL)
        open->at = bytes_zeroed(RAFT_OPEN_WRITES_MAX, sizeof *open->at);
    uint64_t ts = cluster_clock_log_time(raft), deadline = entry_deadline_of(record);
    struct open_write *write = &open->at[open->count++];
    *write = (struct open_write){
        .slot = slot,
        .to = head != NULL ? head->from : 0,
        .to_incarnation = head != NULL ? head->from_incarnation : 0,
        .late = deadline <= ts,
        .end_ms = raft->now_ms + (deadline > ts ? (deadline - ts) / MS_NS : 0),
    };
    bytes_append_span(&write->record, record);
    if (open->count == 1 || write->end_ms < open->due_ms)
        open->due_ms = write->end_ms;
    return true;
}

void open_writes_finish(struct raft *raft, struct open_write *write)
{
    writer_shares_remove(&raft->open_writes.shares, bytes_span(&write->record));
    bytes_close(&write->record);
}

void open_writes_note_refusal(struct raft *raft, uint32_t slot, uint64_t to,
                              uint64_t to_incarnation, struct span record, enum err err)
{
    struct refused_write refused = {.slot = slot,
                                    .err = err,
                                    .to = to,
                                    .to_incarnation = to_incarnation,
                                    .scope = entry_scope_of(record)};
    memcpy(refused.txid, entry_txid_of(record), TXID_SIZE);
    bytes_append(&raft->open_writes.refused, &refused, sizeof refused);
}

void open_writes_refuse(struct raft *raft, struct open_write *write, enum err err)
{
    open_writes_note_refusal(raft, write->slot, write->to, write->to_incarnation,
                             bytes_span(&write->record), err);
    open_writes_finish(raft, write);
}

static bool same_sender(const struct refused_write *a, const struct refused_write *b)
{
    return a->slot == b->slot && a->err == b->err && a->to == b->to &&
           a->to_incarnation == b->to_incarnation;
}

/* Sends the queued rejections that have the same sender and error as the oldest one. core_refuse
 * takes log records, so a stub record is built for each rejected write. The stub needs only the
 * fields that identify the write, `txid` and `scope`. */
static void send_refusals(struct raft *raft)
{
    struct bytes *all = &raft->open_writes.refused, records = {0};
    struct refused_write first, *rows = (struct refused_write *)all->data;
    size_t count = all->size / sizeof first, kept = 0;
    first = rows[0];
    for (size_t i = 0; i < count; i++) {
        struct entry entry = {.kind = ENTRY_DATA, .scope = rows[i].scope};
        memcpy(entry.txid, rows[i].txid, TXID_SIZE);
        if (same_sender(&rows[i], &first))
            entry_encode(&entry, &records);
        else
            rows[kept++] = rows[i];
    }
    all->size = kept * sizeof first;
    const struct peer_head head = {.from = first.to, .from_incarnation = first.to_incarnation};
    core_refuse(raft, first.slot, &head, bytes_span(&records), first.err);
    bytes_close(&records);
    raft->dirty = raft->dirty || kept > 0;
}

void open_writes_after_step(struct raft *raft)
{
    struct open_writes *open = &raft->open_writes;
    if (raft->role != ROLE_LEADER) {
        for (uint32_t i = 0; i < open->count; i++)
            open_writes_refuse(raft, &open->at[i], ERR_NO_LEADER);
        open->count = 0;
    }
    if (open->refused.size == 0)
        return;
    if (raft->txids.size == 0) /* this step of the Raft core has not sent a rejection yet */
        send_refusals(raft);
    else
        raft->dirty = true;
}

void open_writes_close(struct raft *raft)
{
    struct open_writes *open = &raft->open_writes;
    for (uint32_t i = 0; i < open->count; i++)
        bytes_close(&open->at[i].record);
    bytes_free(open->at);
    writer_shares_close(&open->shares);
    bytes_close(&open->refused);
    *open = (struct open_writes){0};
}
