#include "consensus/raft/cut.h"

#include "consensus/raft/cluster_clock.h"
#include "consensus/raft/proposals.h"
#include "protocol/log/entry.h"

/* A peer that gets a snapshot will need the entries behind it (I17). */
static uint64_t reached(const struct peer *peer)
{
    bool snapshot = peer->catchup.running && peer->catchup.size > 0;
    return snapshot && peer->catchup.index > peer->match ? peer->catchup.index : peer->match;
}

/* How far the peers are: those that reply, and those that are down. A peer that has not replied in
 * this term counts from 0. */
static void measure_progress(const struct raft *raft, struct message_may_cut *request)
{
    request->live_index = raft->stored;
    request->down_index = raft->log.last;
    for (uint32_t i = 0; i < raft->peers.count; i++) {
        const struct peer *peer = &raft->peers.at[i];
        if (peer->member < 0)
            continue;
        if (raft->now_ms < peer->heard_ms + RAFT_LIVE_MS)
            request->live_index = min_u64(request->live_index, reached(peer));
        else
            request->down_index = min_u64(request->down_index, reached(peer));
    }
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
    measure_progress(raft, &message->may_cut);
}

void cut_on_cut(struct raft *raft, const struct raft_input *in)
{
    struct span body = in->message->cut_at.body;
    if (body.size == 0 || !may_cut(raft))
        return;
    proposals_append(raft, &(struct entry){.kind = ENTRY_CUT, .body = body});
    raft->cut_index = raft->log.last;
    raft->counters.cuts++;
    raft->dirty = true;
}
