#include "consensus/raft/cluster_clock.h"

#include "consensus/raft/quorum.h"

static const uint64_t MS_NS = 1000000;
/* A larger difference cannot be the delay of a message. */
static const uint64_t APART_NS = 10ull * 1000000000;
/* While log time is ahead, it loses one second in so many. */
static const uint64_t SLOWER = 20;

void cluster_clock_on_peer_time(const struct raft *raft, struct peer *peer, uint64_t wall_ns)
{
    if (wall_ns == 0) /* the votes of a peer that must be upgraded lack it */
        return;
    peer->wall_ns = wall_ns;
    peer->wall_ms = raft->now_ms;
}

/* Continued by the monotonic clock: the wall clock may have been set since then. */
static uint64_t clock_of(const struct raft *raft, const struct peer *peer)
{
    return peer->wall_ns == 0 ? 0 : peer->wall_ns + (raft->now_ms - peer->wall_ms) * MS_NS;
}

/* The time that a majority of the clocks has reached: the median, if all are known. */
static uint64_t agreed(const struct raft *raft)
{
    uint64_t clocks[MEMBERS_MAX] = {0};
    if (raft->self >= 0)
        clocks[raft->self] = raft->wall_ns;
    for (uint32_t i = 0; i < raft->peers.count; i++)
        if (raft->peers.at[i].member >= 0)
            clocks[raft->peers.at[i].member] = clock_of(raft, &raft->peers.at[i]);
    return quorum_agreed(core_members(raft), clocks);
}

uint64_t cluster_clock_now(const struct raft *raft)
{
    uint64_t own = raft->wall_ns, others = agreed(raft);
    uint64_t apart = own > others ? own - others : others - own;
    return apart > APART_NS ? others : own;
}

uint64_t cluster_clock_reported(const struct raft *raft)
{
    if (raft->role == ROLE_LEADER)
        return cluster_clock_now(raft);
    if (raft->leader == RAFT_NOBODY || raft->leader_clock == 0)
        return 0;
    return raft->leader_clock + (raft->now_ms - raft->leader_log_time_ms) * MS_NS;
}

/* While the clocks show `now`. */
static uint64_t log_time_at(const struct raft *raft, uint64_t now)
{
    uint64_t last = raft->newest_ts;
    if (last <= now + APART_NS)
        return now > last ? now : last;
    uint64_t passed = (raft->now_ms - raft->newest_ms) * MS_NS;
    return last + passed - passed / SLOWER;
}

uint64_t cluster_clock_log_time(const struct raft *raft)
{
    return log_time_at(raft, cluster_clock_now(raft));
}

uint64_t cluster_clock_log_now(const struct raft *raft)
{
    if (raft->role == ROLE_LEADER)
        return cluster_clock_log_time(raft);
    if (raft->leader_log_time == 0)
        return 0;
    uint64_t now = raft->leader_log_time + (raft->now_ms - raft->leader_log_time_ms) * MS_NS;
    return now > raft->log.last_ts ? now : raft->log.last_ts;
}

uint64_t cluster_clock_ahead_ms(const struct raft *raft)
{
    uint64_t now = raft->role == ROLE_LEADER ? cluster_clock_now(raft) : raft->wall_ns;
    uint64_t ts = log_time_at(raft, now);
    return ts > now + APART_NS ? (ts - now) / MS_NS : 0;
}

bool cluster_clock_is_fast(const struct raft *raft)
{
    bool follows = raft->leader != RAFT_NOBODY && raft->leader != RAFT_SELF;
    return follows && raft->leader_log_time != 0 &&
           raft->wall_ns > cluster_clock_log_now(raft) + APART_NS;
}

void cluster_clock_after_step(struct raft *raft)
{
    /* While storage reads the log again, its last entry is not known. */
    if (raft->role == ROLE_LOADING || raft->newest_ts == raft->log.last_ts)
        return;
    raft->newest_ts = raft->log.last_ts;
    raft->newest_ms = raft->now_ms;
}
