#include "consensus/raft/distance.h"

#include "consensus/raft/quorum.h"

/* Returns the time in which the nearest majority replies, or 0 if no majority is connected. */
static uint64_t majority_round_trip_ms(const struct raft *raft)
{
    uint64_t nearness[MEMBERS_MAX] = {0};
    if (raft->self >= 0)
        nearness[raft->self] = UINT64_MAX;
    for (uint32_t i = 0; i < raft->peers.count; i++) {
        const struct peer *peer = &raft->peers.at[i];
        if (peer->member >= 0 && peer->is_connected)
            nearness[peer->member] = UINT64_MAX - peer->round_trip_ms;
    }
    uint64_t agreed = quorum_agreed(core_members(raft), nearness);
    return agreed > 0 ? UINT64_MAX - agreed : 0;
}

/* Treats a partly received message from the leader as a heartbeat. Also repeats the last
 * acknowledgement, so that the leader does not consider this node dead. */
static void on_leader_sending(struct raft *raft)
{
    raft->leader_heard_ms = raft->now_ms;
    core_restart_election(raft);
    if (raft->ack_term != raft->term || raft->ack_slot != raft->leader ||
        raft->verified_term != raft->term)
        return;
    raft->ack_pending = raft->dirty = true;
}

static void on_receiving(struct raft *raft, uint32_t slot)
{
    struct peer *peer = &raft->peers.at[slot];
    peer->receiving_ms = raft->now_ms;
    if (raft->role == ROLE_LEADER && peer->answered)
        peer->heard_ms = raft->now_ms;
    else if (raft->leader == slot && !raft->leader_link_down)
        on_leader_sending(raft);
}

void distance_on_links(struct raft *raft, const struct raft_link *links)
{
    for (uint32_t i = 0; i < raft->peers.count; i++) {
        raft->peers.at[i].is_connected = links[i].is_up;
        raft->peers.at[i].round_trip_ms = links[i].round_trip_ms;
    }
    raft->majority_round_trip_ms = majority_round_trip_ms(raft);
    for (uint32_t i = 0; i < raft->peers.count; i++)
        if (links[i].is_receiving && raft->role != ROLE_LOADING)
            on_receiving(raft, i);
}

void distance_on_link_down(struct raft *raft, uint32_t slot)
{
    raft->peers.at[slot].is_connected = false;
    raft->majority_round_trip_ms = majority_round_trip_ms(raft);
}
