/* raft_status.c - what raft.h reports: timers, peers, status. */
#include "common/text.h"
#include "consensus/raft/active_config.h"
#include "consensus/raft/bootstrap.h"
#include "consensus/raft/catchup.h"
#include "consensus/raft/cluster_clock.h"
#include "consensus/raft/core.h"
#include "consensus/raft/load.h"
#include "consensus/raft/put_checks.h"
#include "consensus/raft/replication.h"

#include <assert.h>
#include <stdio.h>

static const char *const role_names[ROLE_COUNT] = {
    [ROLE_LOADING] = "unknown",   [ROLE_BOOTSTRAP] = "founding",     [ROLE_OUTSIDE] = "outside",
    [ROLE_FOLLOWER] = "follower", [ROLE_PRECANDIDATE] = "candidate", [ROLE_CANDIDATE] = "candidate",
    [ROLE_LEADER] = "leader",
};

static uint64_t leader_due(const struct raft *raft)
{
    uint64_t due = min_u64(raft->check_due_ms, catchup_due_ms(raft));
    if (raft->transfer.running)
        due = min_u64(due, raft->transfer.due_ms);
    if (raft->open_writes.count > 0)
        due = min_u64(due, raft->open_writes.due_ms);
    if (raft->transfer.running && raft->disk_transfer_tried)
        return due; /* no heartbeats are sent */
    for (uint32_t i = 0; i < raft->peers.count; i++)
        if (peers_is_active(&raft->peers.at[i]))
            due = min_u64(due, raft->peers.at[i].sent_ms + replication_heartbeat_ms(raft));
    return due;
}

uint64_t raft_due_ms(const struct raft *raft)
{
    switch (raft->role) {
    case ROLE_LOADING:
        return raft->load_requested || raft->load_next > 0 ? raft->load_due_ms : UINT64_MAX;
    case ROLE_BOOTSTRAP:
        if (!bootstrap_may_campaign(raft))
            return raft->meet_due_ms;
        return min_u64(raft->meet_due_ms, raft->election_due_ms);
    case ROLE_FOLLOWER:
    case ROLE_PRECANDIDATE:
    case ROLE_CANDIDATE:
        return raft->election_due_ms;
    case ROLE_LEADER:
        return leader_due(raft);
    default:
        return UINT64_MAX;
    }
}

bool raft_wants_flush(const struct raft *raft)
{
    return raft->dirty;
}

uint32_t raft_peer_count(const struct raft *raft)
{
    return raft->peers.count;
}

struct raft_peer_view raft_peer(const struct raft *raft, uint32_t slot)
{
    assert(slot < raft->peers.count);
    const struct peer *peer = &raft->peers.at[slot];
    bool known = peer->member >= 0;
    return (struct raft_peer_view){
        .key = peer->key,
        .endpoint = peer->endpoint,
        .hints = peer->hints,
        .hint_count = peer->hint_count,
        .api = known ? core_members(raft)->at[peer->member].api : "",
        .node = known ? peer->node : peer->met_node,
        .incarnation = known ? peer->incarnation : peer->met_incarnation,
        .catchup_received = peer->catchup.received,
        .voter = peer->votes,
        .member = known,
    };
}

uint64_t raft_peers_version(const struct raft *raft)
{
    return raft->peers.version;
}

const char *raft_role_name(enum raft_role role)
{
    return role_names[role];
}

static uint64_t leader_node(const struct raft *raft)
{
    if (raft->leader == RAFT_SELF)
        return raft->node;
    return raft->leader < RAFT_PEERS_MAX ? raft->peers.at[raft->leader].node : 0;
}

static void describe_outside(const struct raft *raft, char *text, size_t size)
{
    char cluster[2 * CLUSTER_ID_SIZE + 1];
    hex_encode(raft->outside_cluster, CLUSTER_ID_SIZE, cluster);
    if (active_config_removed(raft))
        snprintf(text, size, "nothing: %s (cluster id %s)", raft->outside_reason, cluster);
    else if (raft->outside_reason == load_joins_by_itself)
        snprintf(text, size, "%s", raft->outside_reason);
    else if (span_is_zero(SPAN(raft->outside_cluster, CLUSTER_ID_SIZE)))
        snprintf(text, size, "to be admitted: %s", raft->outside_reason);
    else
        snprintf(text, size, "to be admitted (cluster id %s): %s", cluster, raft->outside_reason);
}

static void describe_clock(const struct raft *raft, uint64_t log_ahead_ms, char *text, size_t size)
{
    uint64_t minutes = (log_ahead_ms + 59999) / 60000;
    if (raft->role == ROLE_LEADER && raft->clock_suspected)
        snprintf(text, size, "its clock to be set: it is more than 10 s away from most voters'");
    else if (log_ahead_ms > 0)
        snprintf(text, size,
                 "its clock to reach the time of the log, which is %llu h %llu min ahead",
                 (unsigned long long)(minutes / 60), (unsigned long long)(minutes % 60));
    else if (cluster_clock_is_fast(raft))
        snprintf(text, size, "its clock to be set: it is more than 10 s ahead of the others'");
}

static void describe(const struct raft *raft, uint64_t log_ahead_ms, char *text, size_t size)
{
    uint32_t voters = members_count(core_members(raft), MEMBER_VOTER);
    text[0] = 0;
    if (raft->role == ROLE_LOADING)
        snprintf(text, size, "storage to say what is on disk");
    else if (raft->incoming_size > 0 && raft->leader != RAFT_NOBODY &&
             (raft->role == ROLE_OUTSIDE || raft->role == ROLE_FOLLOWER))
        snprintf(text, size, "the leader's snapshot: %llu %% of %llu MB received",
                 (unsigned long long)(100 * raft->incoming_offset / raft->incoming_size),
                 (unsigned long long)(raft->incoming_size / 1000000));
    else if (raft->role == ROLE_OUTSIDE)
        describe_outside(raft, text, size);
    else if (raft->config_count == 0)
        bootstrap_waits_for(raft, text, size);
    else if (raft->disk == DISK_FULL || (raft->disk == DISK_LOW && raft->leader != RAFT_NOBODY))
        snprintf(text, size, "room on the disk, which is %s",
                 raft->disk == DISK_FULL ? "full" : "nearly full");
    else if (raft->leader == RAFT_NOBODY && core_is_replica(raft))
        snprintf(text, size, "a leader: this replica is cut off, or the voters have no majority");
    else if (raft->leader == RAFT_NOBODY)
        snprintf(text, size, "a leader: a majority of %u voters must be up", voters);
    else if (raft->role == ROLE_LEADER && raft->commit < raft->term_first)
        snprintf(text, size, "a majority of %u voters to store the first entry of the term",
                 voters);
    else if (raft->state_lost)
        snprintf(text, size, "a snapshot of the leader: the state of this node is lost");
    else
        describe_clock(raft, log_ahead_ms, text, size);
}

static const char *own_role_name(const struct raft *raft)
{
    const struct members *members = core_members(raft);
    if (raft->role == ROLE_OUTSIDE && !raft->storage_inconsistent && active_config_removed(raft))
        return "removed";
    if (raft->role == ROLE_FOLLOWER && raft->self >= 0 && !core_votes(raft))
        return member_role_name(members->at[raft->self].now);
    return raft_role_name(raft->role);
}

void raft_status(const struct raft *raft, struct raft_status *status)
{
    const struct members *members = core_members(raft);
    *status = (struct raft_status){
        .role = raft->role,
        .role_name = own_role_name(raft),
        .epoch = raft->epoch,
        .term = raft->term,
        .leader = leader_node(raft),
        .node = raft->node,
        .incarnation = raft->incarnation,
        .commit_index = raft->commit,
        .leader_commit = raft->leader_commit,
        .last_index = raft->log.last,
        .last_term = raft_log_last_term(&raft->log),
        .stored_index = raft->stored,
        .applied_index = raft->applied,
        .feature_level = raft->feature_level,
        .drained = raft->drained,
        .is_voter = core_votes(raft),
        .disk = raft->disk,
        .incoming_received = raft->incoming_offset,
        .incoming_size = raft->incoming_size,
        .log_ahead_ms = cluster_clock_ahead_ms(raft),
        .log_now = cluster_clock_log_now(raft),
        .clock_now = cluster_clock_reported(raft),
        .now_ms = raft->now_ms,
        .leader_heard_ms = raft->leader_heard_ms,
        .replica_commit = core_replica_commit(raft),
        .has_cluster = members->count > 0,
        .has_validators =
            raft->put_checks.validators > 0 && raft->put_checks.validators != PUT_CHECKS_UNKNOWN,
        .history = members->history,
        .head_history = core_history(raft),
        .counters = raft->counters,
    };
    for (uint32_t i = 0; i < raft->peers.count; i++) {
        status->catchup_received += raft->peers.at[i].catchup.received;
        status->catchup_size += raft->peers.at[i].catchup.size;
    }
    memcpy(status->cluster, members->cluster, CLUSTER_ID_SIZE);
    describe(raft, status->log_ahead_ms, status->waits_for, sizeof status->waits_for);
}
