#include "consensus/raft/proposals.h"

#include "consensus/raft/active_config.h"
#include "consensus/raft/cluster_clock.h"
#include "consensus/raft/forwards.h"
#include "consensus/raft/open_writes.h"
#include "consensus/raft/persist.h"
#include "consensus/raft/put_checks.h"
#include "protocol/log/change.h"
#include "protocol/log/entry.h"
#include "protocol/tables/registry.h"

#include <assert.h>

/* How far the stamp may be from the true time: the kernel's estimate for the own clock, and the
 * distance of log time from it. */
static uint64_t clock_error(const struct raft *raft, uint64_t ts)
{
    uint64_t apart = ts > raft->wall_ns ? ts - raft->wall_ns : raft->wall_ns - ts;
    return raft->wall_error_ns > 0 ? raft->wall_error_ns + apart : 0;
}

static void stamp(struct raft *raft, struct span record, uint64_t now)
{
    uint64_t next = raft->log.last_ts + 1;
    uint64_t ts = now > next ? now : next; /* I26 */
    raft_log_propose(&raft->log, record, raft->term, ts, clock_error(raft, ts));
    put_checks_on_append(raft, raft_log_record(&raft->log, raft->log.last));
}

static bool is_proposal(struct span record)
{
    struct entry entry;
    return entry_decode(record, &entry) == ERR_NONE && entry_is_request(entry.kind);
}

static bool are_proposals(struct span records)
{
    struct span record;
    while (entry_next(&records, &record))
        if (!is_proposal(record))
            return false;
    return records.size == 0;
}

/* Limits the entries that are not committed, not durable here or not applied here, and the open
 * writes (I28). */
static bool is_full(const struct raft *raft, size_t more)
{
    uint64_t from = raft->commit < raft->stored ? raft->commit : raft->stored;
    if (raft->applied < from)
        from = raft->applied;
    uint64_t waiting = raft_log_bytes(&raft->log, from + 1, raft->log.last);
    waiting = waiting == UINT64_MAX ? waiting : waiting + raft->put_checks.shares.bytes;
    return waiting == UINT64_MAX ||
           waiting + raft->open_writes.shares.bytes + more > RAFT_WAITING_BYTES ||
           raft->commit - raft->applied > RAFT_ENTRIES_LAG_MAX;
}

static bool only_deletes(struct span record)
{
    struct entry entry;
    struct change_walk walk;
    struct change change;
    if (entry_decode(record, &entry) != ERR_NONE || entry.kind != ENTRY_DATA)
        return false;
    change_walk_begin(&walk, entry.body);
    do {
        if (!change_walk_next(&walk, &change) || !change.removes || change.data.size > 0)
            return false;
    } while (walk.left > 0);
    return true;
}

static bool has_disk_space(const struct raft *raft, struct span record)
{
    return !persist_disk_is_low(raft) || !entry_is_write(entry_kind_of(record)) ||
           (persist_admits_deletions(raft) && only_deletes(record));
}

/* The records after it may be those of other clients, and can still be accepted. */
static void refuse_one(struct raft *raft, uint32_t slot, const struct peer_head *head,
                       struct span record, enum err err)
{
    open_writes_note_refusal(raft, slot, head != NULL ? head->from : 0,
                             head != NULL ? head->from_incarnation : 0, record, err);
}

/* Returns false if the put has to wait and its writer has no room for it. */
static bool take_one(struct raft *raft, uint32_t slot, const struct peer_head *head,
                     struct span record, uint64_t now)
{
    if (entry_kind_of(record) == ENTRY_DATA && put_checks_are_needed(raft))
        return put_checks_add(raft, slot, head, record);
    if (entry_deadline_of(record) != 0)
        return open_writes_add(raft, slot, head, record);
    stamp(raft, record, now);
    return true;
}

void proposals_take(struct raft *raft, uint32_t slot, const struct peer_head *head,
                    struct span records)
{
    uint64_t now = cluster_clock_log_time(raft);
    struct span rest = records, record;
    while (rest.size > 0) {
        struct span before = rest;
        if (!entry_next(&rest, &record))
            break;
        if (forwards_is_replicating(raft, slot, record))
            continue;
        if (!has_disk_space(raft, record)) {
            refuse_one(raft, slot, head, record, ERR_NOSPACE);
            continue;
        }
        if (is_full(raft, record.size)) {
            core_refuse(raft, slot, head, before, ERR_BUSY);
            break;
        }
        if (!take_one(raft, slot, head, record, now)) {
            refuse_one(raft, slot, head, record, ERR_BUSY);
            continue;
        }
        raft->counters.proposals++;
        raft->proposed_ms = raft->now_ms;
    }
    raft->dirty = true;
}

static bool hold_one(struct raft *raft, uint32_t slot, const struct peer_head *head,
                     struct span record)
{
    struct bytes *held = &raft->transfer.held;
    if (held->size + raft->open_writes.shares.bytes + record.size > RAFT_HELD_BYTES)
        return false;
    if (entry_deadline_of(record) != 0)
        return open_writes_add(raft, slot, head, record);
    bytes_append_span(held, record);
    return true;
}

/* During a transfer: keeps proposals until it has succeeded or failed. */
static void hold(struct raft *raft, uint32_t slot, const struct peer_head *head,
                 struct span records)
{
    struct span rest = records, record;
    for (struct span before = rest; entry_next(&rest, &record); before = rest) {
        if (hold_one(raft, slot, head, record))
            continue;
        core_refuse(raft, slot, head, before, ERR_BUSY);
        return;
    }
}

static void propose(struct raft *raft, uint32_t slot, const struct peer_head *head,
                    struct span records)
{
    if (!are_proposals(records))
        core_refuse(raft, slot, head, records, ERR_BAD_REQUEST);
    else if (core_is_transferring(raft))
        hold(raft, slot, head, records);
    else
        proposals_take(raft, slot, head, records);
}

void proposals_append(struct raft *raft, const struct entry *entry)
{
    struct bytes record = {0};
    entry_encode(entry, &record);
    stamp(raft, bytes_span(&record), cluster_clock_log_time(raft));
    bytes_close(&record);
}

void proposals_append_record(struct raft *raft, struct span record)
{
    stamp(raft, record, cluster_clock_log_time(raft));
}

void proposals_begin_term(struct raft *raft)
{
    assert(raft->may_campaign);
    assert(core_ballot_is_durable(raft));
    raft->role = ROLE_LEADER;
    raft->urgent_timeouts = 0;
    raft->clock_suspected = raft->disk_transfer_tried = false;
    raft->check_due_ms = raft->elected_ms = raft->now_ms;
    raft->cut_due_ms = raft->now_ms + RAFT_CUT_MS;
    raft->cut_index = raft->feature_index = 0;
    raft->membership = (struct membership){0};
    raft->counters.terms_led++;
    core_set_leader(raft, RAFT_SELF);
    for (uint32_t i = 0; i < raft->peers.count; i++)
        peers_begin_lead(&raft->peers.at[i], raft->log.last, raft->now_ms);
    if (raft->log.last == 0) {
        struct bytes body = {0};
        members_encode(&raft->note, &body);
        proposals_append(raft, &(struct entry){.kind = ENTRY_BOOTSTRAP, .body = bytes_span(&body)});
        bytes_close(&body);
        core_add_config(raft, raft_log_record(&raft->log, 1));
        active_config_refresh(raft);
    } else {
        proposals_append(raft, &(struct entry){.kind = ENTRY_NOOP});
    }
    raft->term_first = raft->log.last;
    raft->dirty = true;
}

void proposals_on_propose(struct raft *raft, const struct raft_input *in)
{
    propose(raft, RAFT_SELF, NULL, in->message->propose.records);
}

void proposals_on_forward(struct raft *raft, const struct raft_input *in)
{
    propose(raft, in->slot, &in->message->peer, in->message->forward.records);
}
