#include "consensus/raft/cut.h"

#include "consensus/raft/cluster_clock.h"
#include "consensus/raft/persist.h"
#include "consensus/raft/proposals.h"
#include "protocol/log/change.h"
#include "protocol/log/entry.h"
#include "protocol/wire.h"

/* A peer that gets a snapshot will need the entries behind it (I17). */
static uint64_t reached(const struct peer *peer)
{
    bool snapshot = peer->catchup.running && peer->catchup.size > 0;
    return snapshot && peer->catchup.index > peer->match ? peer->catchup.index : peer->match;
}

static bool is_stalled(const struct raft *raft, const struct peer *peer)
{
    return raft->now_ms >= peer->progress.due_ms;
}

/* Bytes that arrive a second time are no progress, and neither are entries that arrive more slowly
 * than new ones are written. A stalled peer starts afresh from its present lag. */
static void note_progress(const struct raft *raft, struct peer *peer)
{
    struct progress *best = &peer->progress;
    uint64_t index = reached(peer), lag = raft->log.last - index, bytes = peer->catchup.received;
    uint64_t due_ms = raft->now_ms + RAFT_STALLED_MS;
    if (index > peer->match) {
        if (index > best->snapshot_index || bytes > best->snapshot_bytes)
            *best = (struct progress){index, bytes, UINT64_MAX, due_ms, true};
    } else if (lag == 0 || (best->has_lag && lag < best->lag)) {
        best->lag = lag;
        best->due_ms = due_ms;
        best->has_lag = true;
    } else if (!best->has_lag || is_stalled(raft, peer)) {
        best->lag = lag;
        best->has_lag = peer->match > 0;
    }
}

/* A peer may be silent while it installs a snapshot. On a low disk, writers come first. */
static uint64_t needed_by(const struct raft *raft, const struct peer *peer, bool is_live)
{
    uint64_t snapshot_index = peer->progress.snapshot_index;
    bool is_awaited = is_live || snapshot_index > peer->match;
    if (!is_awaited || is_stalled(raft, peer) || raft->disk != DISK_ENOUGH)
        return UINT64_MAX;
    return max_u64(peer->match, snapshot_index);
}

/* How far the peers are: those that reply, and those that are down. A peer that has not replied in
 * this term counts from 0. */
static void measure_progress(struct raft *raft, struct message_may_cut *request)
{
    request->live_index = raft->stored;
    request->down_index = raft->log.last;
    uint64_t needed = raft->log.last;
    for (uint32_t i = 0; i < raft->peers.count; i++) {
        struct peer *peer = &raft->peers.at[i];
        if (peer->member < 0)
            continue;
        bool is_live = raft->now_ms < peer->heard_ms + RAFT_LIVE_MS;
        if (is_live) {
            note_progress(raft, peer);
            request->live_index = min_u64(request->live_index, reached(peer));
        } else {
            request->down_index = min_u64(request->down_index, reached(peer));
        }
        needed = min_u64(needed, needed_by(raft, peer, is_live));
    }
    request->needed_entries = raft->log.last - needed;
}

/* One cut at a time: storage decides the next one after it has applied the last one. */
static bool may_cut(const struct raft *raft)
{
    return raft->commit >= raft->term_first && raft->applied >= raft->cut_index &&
           !core_is_transferring(raft);
}

/* A wrong clock of the leader must not make changes old: then only the others' time counts. */
static uint64_t confirmed_log_time(const struct raft *raft, uint64_t now)
{
    uint64_t ts = cluster_clock_log_time(raft);
    return now == raft->wall_ns && ts > now ? ts : now;
}

void cut_tick(struct raft *raft)
{
    if (raft->now_ms < raft->cut_due_ms || !may_cut(raft))
        return;
    raft->cut_due_ms = raft->now_ms + RAFT_CUT_MS;
    struct message *message = core_storage_message(raft, MESSAGE_MAY_CUT);
    message->may_cut.ts = cluster_clock_now(raft);
    message->may_cut.log_ts = confirmed_log_time(raft, message->may_cut.ts);
    message->may_cut.last_index = raft->log.last;
    if (persist_admits_deletions(raft))
        message->may_cut.leading_ms = raft->now_ms - raft->elected_ms;
    message->may_cut.term = raft->term;
    measure_progress(raft, &message->may_cut);
}

static void append(struct raft *raft, const struct entry *entry)
{
    proposals_append(raft, entry);
    raft->cut_index = raft->log.last;
    raft->dirty = true;
}

/* They pass no validator and no quota. */
static void append_expiries(struct raft *raft, struct span bodies)
{
    struct wire_value body;
    while (wire_next(&bodies, &body) && body.kind == WIRE_BIN) {
        struct entry entry = {.kind = ENTRY_DATA,
                              .flags = ENTRY_EXPIRY,
                              .born = cluster_clock_log_time(raft),
                              .body = body.bytes};
        struct change_walk walk;
        change_walk_begin(&walk, entry.body);
        entry.change_count = walk.left;
        save_u64(entry.txid, core_random(raft, UINT64_MAX));
        save_u64(entry.txid + 8, core_random(raft, UINT64_MAX));
        append(raft, &entry);
    }
}

void cut_on_cut(struct raft *raft, const struct raft_input *in)
{
    const struct message_cut_at *reply = &in->message->cut_at;
    if (!may_cut(raft))
        return;
    if (reply->again_ms > 0)
        raft->cut_due_ms = min_u64(raft->cut_due_ms, raft->now_ms + reply->again_ms);
    if (reply->body.size > 0) {
        append(raft, &(struct entry){.kind = ENTRY_CUT, .body = reply->body});
        raft->counters.cuts++;
    }
    if (reply->term == raft->term) /* after an election, holders get time to renew */
        append_expiries(raft, reply->expiries);
}
