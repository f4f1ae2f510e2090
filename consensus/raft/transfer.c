#include "consensus/raft/transfer.h"

#include "consensus/raft/election.h"
#include "consensus/raft/persist.h"
#include "consensus/raft/proposals.h"

static void clear(struct raft *raft)
{
    raft->transfer.running = false;
    bytes_close(&raft->transfer.held);
}

static void emit_result(struct raft *raft, enum err err)
{
    core_emit(raft, OUTPUT_TRANSFER_RESULT)->err = err;
}

/* The transfer failed: the proposals that were held go into the log, in their order. */
static void resume(struct raft *raft, enum err err)
{
    struct bytes held = raft->transfer.held;
    raft->transfer.held = (struct bytes){0};
    clear(raft);
    emit_result(raft, err);
    if (held.size > 0)
        proposals_take(raft, RAFT_SELF, NULL, bytes_span(&held));
    bytes_close(&held);
    raft->dirty = true;
}

static bool is_responsive(const struct raft *raft, const struct peer *peer)
{
    return peer->votes && peers_is_responsive(peer, raft->now_ms, raft->election_min_ms);
}

static bool stays_voter(const struct raft *raft, const struct peer *peer)
{
    return core_members(raft)->at[peer->member].target == MEMBER_VOTER;
}

static uint32_t most_advanced(const struct raft *raft, bool staying)
{
    uint32_t best = RAFT_NOBODY;
    for (uint32_t i = 0; i < raft->peers.count; i++) {
        const struct peer *peer = &raft->peers.at[i];
        if (is_responsive(raft, peer) && !peer->drained && stays_voter(raft, peer) == staying &&
            (best == RAFT_NOBODY || peer->match > raft->peers.at[best].match))
            best = i;
    }
    return best;
}

/* The responsive voter with most of the log, preferably one that stays a voter; RAFT_NOBODY:
 * none. */
static uint32_t choose_target(const struct raft *raft)
{
    uint32_t best = most_advanced(raft, true);
    return best != RAFT_NOBODY ? best : most_advanced(raft, false);
}

static bool has_others(const struct raft *raft)
{
    for (uint32_t i = 0; i < raft->peers.count; i++)
        if (raft->peers.at[i].votes)
            return true;
    return false;
}

static uint32_t slot_of_voter(const struct raft *raft, uint64_t node)
{
    for (uint32_t i = 0; i < raft->peers.count; i++)
        if (raft->peers.at[i].votes && raft->peers.at[i].node == node)
            return i;
    return RAFT_NOBODY;
}

enum err transfer_begin(struct raft *raft, uint64_t node)
{
    if (raft->transfer.running)
        return ERR_BUSY;
    if (!has_others(raft))
        return ERR_NOT_FOUND;
    uint32_t target = node != 0 ? slot_of_voter(raft, node) : choose_target(raft);
    if (target == RAFT_NOBODY)
        return node != 0 ? ERR_NOT_FOUND : ERR_NOT_READY;
    if (!is_responsive(raft, &raft->peers.at[target]))
        return ERR_NOT_READY;
    if (raft->peers.at[target].drained)
        return ERR_DRAINED;
    raft->transfer = (struct transfer){
        .running = true,
        .target = target,
        .last = raft->log.last,
        .due_ms =
            raft->now_ms + raft->election_max_ms + peers_allowance_ms(&raft->peers.at[target]),
    };
    raft->counters.transfers++;
    raft->dirty = true;
    return ERR_NONE;
}

void transfer_on_transfer(struct raft *raft, const struct raft_input *in)
{
    enum err err = in->number == raft->node ? ERR_NONE : transfer_begin(raft, in->number);
    if (err != ERR_NONE || in->number == raft->node)
        emit_result(raft, err);
}

void transfer_refuse(struct raft *raft, const struct raft_input *in)
{
    emit_result(raft, ERR_NO_LEADER);
}

/* A drained leader goes on until another node can lead. The election timeout is renewed, because
 * drained nodes have a longer one. */
void transfer_on_drain(struct raft *raft, const struct raft_input *in)
{
    raft->drained = in->number != 0;
    raft->drain_due_ms = raft->now_ms;
    core_restart_election(raft);
}

/* What a peer needs is corrupt here, and has not been repaired in time. */
static void leave_if_corrupt(struct raft *raft)
{
    enum { REPAIR_MS = 15000 };
    for (uint32_t i = 0; i < raft->peers.count; i++) {
        struct peer *peer = &raft->peers.at[i];
        if (peer->corrupt_ms < peer->corrupt_since_ms + REPAIR_MS)
            continue;
        peer->corrupt_since_ms = peer->corrupt_ms = 0;
        if (choose_target(raft) != i && transfer_begin(raft, 0) == ERR_NONE)
            core_warn(raft, "transferring leadership: the data for the peer at %s is corrupt",
                      peer->endpoint);
    }
}

void transfer_drain_tick(struct raft *raft)
{
    leave_if_corrupt(raft);
    if (!core_is_drained(raft) || raft->transfer.running || raft->now_ms < raft->drain_due_ms)
        return;
    raft->drain_due_ms = raft->now_ms + RAFT_DRAINED_TIMEOUTS * raft->election_max_ms;
    if (transfer_begin(raft, 0) != ERR_NONE) /* nobody can lead now: no proposal was held */
        raft->drain_due_ms = raft->now_ms + raft->heartbeat_ms;
}

static void send_timeout_now(struct raft *raft)
{
    struct message *message = core_send(raft, raft->transfer.target, MESSAGE_TIMEOUT_NOW);
    message->timeout_now.last_index = raft->log.last;
    message->timeout_now.last_term = raft_log_last_term(&raft->log);
    raft->transfer.timeout_now_sent = true;
}

void transfer_flush(struct raft *raft)
{
    const struct transfer *transfer = &raft->transfer;
    if (transfer->running && !transfer->timeout_now_sent &&
        raft->peers.at[transfer->target].match == raft->log.last)
        send_timeout_now(raft);
}

void transfer_tick(struct raft *raft)
{
    const struct transfer *transfer = &raft->transfer;
    if (!transfer->running)
        return;
    if (!raft->peers.at[transfer->target].votes)
        resume(raft, ERR_NOT_FOUND);
    else if (raft->now_ms >= transfer->due_ms)
        resume(raft, ERR_TIMEOUT);
    else if (transfer->timeout_now_sent)
        send_timeout_now(raft); /* it may have been lost */
}

void transfer_link_down(struct raft *raft, uint32_t slot)
{
    if (raft->transfer.running && raft->transfer.target == slot)
        resume(raft, ERR_CLOSED);
}

void transfer_after_step(struct raft *raft)
{
    if (raft->transfer.running && raft->role != ROLE_LEADER)
        clear(raft);
}

/* I14: only the leader of this term can request it, and only for a log that is the same as its
 * own. */
void transfer_on_timeout_now(struct raft *raft, const struct raft_input *in)
{
    const struct message *message = in->message;
    if (raft->leader != in->slot || message->peer.term != raft->term ||
        !core_is_member(raft, in->slot, &message->peer))
        return;
    if (raft->log.last != message->timeout_now.last_index ||
        raft_log_last_term(&raft->log) != message->timeout_now.last_term)
        return;
    if (!core_votes(raft) || raft->drained || raft->state_lost || !core_ballot_is_durable(raft) ||
        persist_is_blocked(raft))
        return;
    raft->transfer_term = raft->term + 1;
    election_campaign(raft);
}
