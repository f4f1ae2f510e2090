#include "consensus/raft/leader.h"

#include "consensus/raft/catchup.h"
#include "consensus/raft/cluster_clock.h"
#include "consensus/raft/cut.h"
#include "consensus/raft/feature_level.h"
#include "consensus/raft/membership.h"
#include "consensus/raft/persist.h"
#include "consensus/raft/proposals.h"
#include "consensus/raft/put_checks.h"
#include "consensus/raft/quorum.h"
#include "consensus/raft/read_index.h"
#include "consensus/raft/replication.h"
#include "consensus/raft/transactions.h"
#include "consensus/raft/transfer.h"
#include "protocol/log/entry.h"

/* How far log time may fall behind while nobody writes. Outcomes and retention expire by log
 * time. */
static const uint64_t LOG_TIME_LAG_NS = 3600ull * 1000000000;

static bool has_quorum(const struct raft *raft)
{
    uint32_t responsive = raft->self >= 0 ? 1u << raft->self : 0;
    for (uint32_t i = 0; i < raft->peers.count; i++) {
        const struct peer *peer = &raft->peers.at[i];
        if (peer->member >= 0 && peers_was_heard(peer, raft->now_ms, raft->election_max_ms))
            responsive |= 1u << peer->member;
    }
    return quorum_agrees(core_members(raft), responsive);
}

/* A leader with a full disk transfers leadership, which is faster than an election. It tries once,
 * and sends no heartbeats meanwhile (I13). */
static bool leave_full_disk(struct raft *raft)
{
    if (raft->disk != DISK_FULL || persist_is_slow(raft))
        return false;
    if (!raft->disk_transfer_tried && transfer_begin(raft, 0) == ERR_NONE)
        core_warn(raft, "transferring leadership: the local disk is full");
    raft->disk_transfer_tried = true;
    return core_is_transferring(raft);
}

/* Warns of a wrong clock, and moves log time on while nobody writes. */
static void check_clock(struct raft *raft)
{
    if (raft->commit < raft->term_first || core_is_transferring(raft))
        return;
    uint64_t now = cluster_clock_now(raft);
    bool suspected = now != raft->wall_ns;
    if (suspected && !raft->clock_suspected)
        core_warn(raft, "the local clock differs by more than 10 s from those of most voters; log "
                        "time follows their clocks");
    raft->clock_suspected = suspected;
    uint64_t ts = cluster_clock_log_time(raft);
    if (ts > raft->log.last_ts && ts - raft->log.last_ts > LOG_TIME_LAG_NS) {
        proposals_append(raft, &(struct entry){.kind = ENTRY_NOOP});
        raft->dirty = true;
    }
}

void leader_on_tick(struct raft *raft, const struct raft_input *in)
{
    bool leaving = leave_full_disk(raft), blocked = persist_is_blocked(raft) && !leaving;
    raft->check_due_ms = raft->now_ms + replication_heartbeat_ms(raft);
    if (blocked || !has_quorum(raft)) {
        core_warn(raft, raft->disk == DISK_FULL ? "stepping down: the local disk is full"
                        : blocked               ? "stepping down: the local disk is not responding"
                                                : "stepping down: no quorum is responding");
        core_step_down(raft);
        core_restart_election(raft);
        return;
    }
    put_checks_tick(raft);
    transactions_tick(raft);
    transfer_tick(raft);
    transfer_drain_tick(raft);
    membership_tick(raft);
    catchup_tick(raft);
    if (leaving)
        return;
    check_clock(raft);
    cut_tick(raft);
    feature_level_tick(raft);
    replication_tick(raft);
}

void leader_on_flush(struct raft *raft, const struct raft_input *in)
{
    raft->dirty = false;
    membership_flush(raft);
    if (raft->role != ROLE_LEADER)
        return; /* it has left the configuration and stepped down */
    feature_level_flush(raft);
    put_checks_flush(raft);
    transactions_flush(raft);
    persist_flush(raft);
    read_index_begin_round(raft);
    replication_flush(raft);
    catchup_flush(raft);
    transfer_flush(raft);
}
