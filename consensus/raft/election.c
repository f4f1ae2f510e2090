#include "consensus/raft/election.h"

#include "consensus/raft/active_config.h"
#include "consensus/raft/cluster_clock.h"
#include "consensus/raft/persist.h"
#include "consensus/raft/proposals.h"
#include "consensus/raft/quorum.h"

#include <assert.h>

static void request_votes(struct raft *raft, bool pre)
{
    for (uint32_t i = 0; i < raft->peers.count; i++) {
        if (!raft->peers.at[i].votes)
            continue;
        struct message *message = core_send(raft, i, MESSAGE_VOTE);
        message->vote.pre = pre;
        message->vote.candidate_term = pre ? raft->term + 1 : raft->term;
        message->vote.last_index = raft->log.last;
        message->vote.last_term = raft_log_last_term(&raft->log);
        message->vote.transfer = !pre && raft->transfer_term == raft->term; /* I14 */
    }
}

static bool has_majority(const struct raft *raft)
{
    return quorum_agrees(core_members(raft), raft->votes);
}

/* A node that the active configuration removes may have to campaign until that configuration is
 * committed, but does not count itself (thesis section 4.2.2). */
static uint32_t own_vote(const struct raft *raft)
{
    return raft->self >= 0 ? 1u << raft->self : 0;
}

/* After the link to the leader broke, a candidate that was refused, or shared the votes with
 * another one, tries again soon. Only a few times: the next leader may just be slow. */
static void restart_election_soon(struct raft *raft)
{
    core_restart_election(raft);
    if (raft->urgent_timeouts == 0 || core_is_drained(raft))
        return;
    raft->urgent_timeouts--;
    uint64_t due = raft->now_ms + raft->majority_round_trip_ms +
                   core_random_timeout_ms(raft, RAFT_URGENT_MIN_MS, RAFT_URGENT_MAX_MS);
    if (due < raft->election_due_ms)
        raft->election_due_ms = due;
}

/* A majority would vote for this node: the next term and its own vote go to disk before the real
 * request. */
static void become_candidate(struct raft *raft)
{
    raft->role = ROLE_CANDIDATE;
    raft->votes = 0;
    raft->votes_requested = false;
    core_set_term(raft, raft->term + 1, raft->node);
    restart_election_soon(raft);
    raft->counters.elections++;
}

void election_pre_vote(struct raft *raft)
{
    restart_election_soon(raft);
    if (core_is_replica(raft)) /* it only reports that it has lost the leader */
        core_set_leader(raft, RAFT_NOBODY);
    if (!raft->may_campaign || !core_ballot_is_durable(raft) || persist_is_blocked(raft))
        return;
    core_step_down(raft);
    core_set_leader(raft, RAFT_NOBODY); /* I12: proposals no longer go to it */
    raft->role = ROLE_PRECANDIDATE;
    raft->votes = own_vote(raft);
    if (has_majority(raft))
        become_candidate(raft);
    else
        request_votes(raft, true);
}

void election_campaign(struct raft *raft)
{
    core_step_down(raft);
    core_set_leader(raft, RAFT_NOBODY);
    become_candidate(raft);
}

void election_on_tick(struct raft *raft, const struct raft_input *in)
{
    if (raft->now_ms >= raft->election_due_ms)
        election_pre_vote(raft);
}

static bool has_leader(const struct raft *raft)
{
    if (raft->role == ROLE_LEADER)
        return true;
    return raft->leader != RAFT_NOBODY && !raft->leader_link_down &&
           raft->now_ms < raft->leader_heard_ms + raft->election_min_ms;
}

/* Raft section 5.4.1: the last entry has a higher term, or the same term and no lower index. */
static bool log_is_up_to_date(const struct raft *raft, const struct message_vote *vote)
{
    uint64_t own = raft_log_last_term(&raft->log);
    return vote->last_term > own || (vote->last_term == own && vote->last_index >= raft->log.last);
}

static void queue_reply(struct raft *raft, const struct raft_input *in, bool granted)
{
    const struct message *message = in->message;
    raft->peers.at[in->slot].vote = (struct pending_vote){
        .pending = true,
        .pre = message->vote.pre,
        .granted = granted,
        .to = message->peer.from,
        .to_incarnation = message->peer.from_incarnation,
        .term = message->vote.candidate_term,
    };
}

/* A candidate that lacks entries of this log cannot win, so this node may have to, drained or
 * not. */
static void campaign_soon(struct raft *raft)
{
    uint64_t due = raft->now_ms + RAFT_URGENT_MIN_MS;
    if (core_is_drained(raft) && due < raft->election_due_ms)
        raft->election_due_ms = due;
}

static bool grant_vote(struct raft *raft, const struct message *message)
{
    const struct message_vote *vote = &message->vote;
    if (!log_is_up_to_date(raft, vote))
        campaign_soon(raft);
    if (vote->pre)
        return vote->candidate_term > raft->term && log_is_up_to_date(raft, vote);
    if (vote->candidate_term > raft->term) {
        core_set_term(raft, vote->candidate_term, 0);
        core_step_down(raft);
        core_set_leader(raft, RAFT_NOBODY);
    }
    if (vote->candidate_term < raft->term || raft->role == ROLE_LEADER)
        return false;
    if (raft->vote == message->peer.from)
        return true;
    if (raft->vote != 0 || !log_is_up_to_date(raft, vote))
        return false;
    if (raft->role == ROLE_PRECANDIDATE)
        core_step_down(raft);
    core_set_term(raft, raft->term, message->peer.from);
    core_restart_election(raft);
    return true;
}

void election_on_vote(struct raft *raft, const struct raft_input *in)
{
    const struct message *message = in->message;
    /* A node outside of its own configuration votes too: it may be in the candidate's. */
    if (raft->storage_inconsistent)
        return;
    if (!message->vote.pre && message->peer.term != message->vote.candidate_term)
        return;
    bool refused = has_leader(raft) && !message->vote.transfer;
    queue_reply(raft, in, !refused && grant_vote(raft, message));
}

/* The address of a server. Whether it is a member is decided by the configuration alone. */
static void learn_peer(struct raft *raft, const struct message_voted *voted)
{
    char endpoint[RAFT_ENDPOINT_MAX];
    if (voted->member_key.size != RAFT_KEY_SIZE || voted->member_at.size >= RAFT_ENDPOINT_MAX ||
        memcmp(voted->member_key.data, raft->key, RAFT_KEY_SIZE) == 0 ||
        peers_find(&raft->peers, voted->member_key.data) >= 0)
        return;
    members_copy_endpoint(endpoint, (const char *)voted->member_at.data, voted->member_at.size);
    core_slot(raft, voted->member_key.data, endpoint);
}

/* A member has committed a later configuration, and this node is not in it: it does not campaign
 * until a leader sends it entries. */
static void learn_removal(struct raft *raft, uint64_t index)
{
    raft->removal_reported = index;
    active_config_refresh(raft);
}

void election_on_voted(struct raft *raft, const struct raft_input *in)
{
    const struct message *message = in->message;
    const struct message_voted *voted = &message->voted;
    if (!core_is_member(raft, in->slot, &message->peer))
        return;
    if (message->peer.term > raft->term) {
        core_set_term(raft, message->peer.term, 0);
        core_step_down(raft);
        core_set_leader(raft, RAFT_NOBODY);
        return;
    }
    learn_peer(raft, voted);
    cluster_clock_on_peer_time(raft, &raft->peers.at[in->slot], voted->wall_ns);
    bool expected = voted->pre
                        ? raft->role == ROLE_PRECANDIDATE && voted->candidate_term == raft->term + 1
                        : raft->role == ROLE_CANDIDATE && raft->votes_requested &&
                              voted->candidate_term == raft->term;
    if (expected && !voted->granted && voted->removed_at >= core_config_index(raft) &&
        voted->removed_at > 0)
        learn_removal(raft, voted->removed_at);
    if (!expected || !voted->granted || raft->peers.at[in->slot].member < 0)
        return;
    raft->votes |= 1u << raft->peers.at[in->slot].member;
    if (!has_majority(raft))
        return;
    if (voted->pre)
        become_candidate(raft);
    else
        proposals_begin_term(raft);
}

void election_on_link_down(struct raft *raft, const struct raft_input *in)
{
    if (raft->leader != in->slot)
        return;
    raft->leader_link_down = true;
    raft->urgent_timeouts = RAFT_URGENT_PROBES;
    raft->epoch++;
    if (raft->role != ROLE_FOLLOWER || core_is_drained(raft))
        return;
    uint64_t due = raft->now_ms + core_random_timeout_ms(raft, RAFT_HINT_MIN_MS, RAFT_HINT_MAX_MS);
    if (raft->election_due_ms > due)
        raft->election_due_ms = due;
}

/* Index of the committed configuration in which the candidate does not vote; 0: it does vote, or
 * the configuration is not committed. */
static uint64_t removed_at(const struct raft *raft, uint32_t slot, const struct pending_vote *reply)
{
    const struct peer *peer = &raft->peers.at[slot];
    bool belongs =
        peer->votes && peer->node == reply->to && peer->incarnation == reply->to_incarnation;
    return belongs || !raft->config_is_committed || !core_votes(raft) ? 0 : core_config_index(raft);
}

/* A node that was away while others were added does not know their keys and refuses their
 * connections. So a refusal names the leader; without a leader, each time another voter. */
static void name_a_member(struct raft *raft, uint32_t candidate, struct message_voted *voted)
{
    uint32_t slot = raft->leader;
    if (slot >= RAFT_PEERS_MAX && raft->peers.count > 0) {
        slot = (uint32_t)core_random(raft, raft->peers.count);
        if (!raft->peers.at[slot].votes)
            return;
    }
    if (slot >= raft->peers.count || slot == candidate)
        return;
    const struct peer *peer = &raft->peers.at[slot];
    voted->member_key = SPAN(peer->key, RAFT_KEY_SIZE);
    voted->member_at = SPAN_TEXT(peer->endpoint);
}

static void send_pending_votes(struct raft *raft)
{
    for (uint32_t i = 0; i < raft->peers.count; i++) {
        struct pending_vote *reply = &raft->peers.at[i].vote;
        if (!reply->pending)
            continue;
        reply->pending = false;
        /* The term may have passed while the ballot was written: then the vote is void. */
        bool granted = reply->granted &&
                       (reply->pre || (reply->term == raft->term && raft->vote == reply->to));
        struct message *message =
            core_reply(raft, i, reply->to, reply->to_incarnation, MESSAGE_VOTED);
        message->voted.pre = reply->pre;
        message->voted.candidate_term = reply->term;
        message->voted.granted = granted;
        message->voted.wall_ns = raft->wall_ns;
        if (granted)
            continue;
        message->voted.removed_at = removed_at(raft, i, reply);
        name_a_member(raft, i, &message->voted);
    }
}

void election_on_ballot_durable(struct raft *raft)
{
    assert(core_ballot_is_durable(raft));
    send_pending_votes(raft);
    if (raft->role != ROLE_CANDIDATE || raft->votes_requested)
        return;
    assert(raft->vote == raft->node);
    raft->votes_requested = true;
    raft->votes = own_vote(raft);
    request_votes(raft, false);
    if (has_majority(raft))
        proposals_begin_term(raft);
}
