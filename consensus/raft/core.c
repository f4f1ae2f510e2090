/* core.c - outputs, ballot, active configuration, roles. */
#include "consensus/raft/core.h"

#include "protocol/log/entry.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

enum { TEXTS_CAPACITY = 4096, TXIDS_PER_MESSAGE = 4096 };

struct raft_output *core_emit(struct raft *raft, enum raft_output_kind kind)
{
    struct raft_outputs *out = raft->out;
    if (out->count == out->capacity) {
        out->capacity = out->capacity ? out->capacity * 2 : 16;
        out->at = bytes_resize(out->at, out->capacity, sizeof *out->at);
    }
    struct raft_output *output = &out->at[out->count++];
    *output = (struct raft_output){.kind = kind};
    return output;
}

struct message *core_storage_message(struct raft *raft, enum message_type type)
{
    struct message *message = &core_emit(raft, OUTPUT_STORAGE)->message;
    message->type = type;
    return message;
}

struct message *core_reply(struct raft *raft, uint32_t slot, uint64_t to, uint64_t to_incarnation,
                           enum message_type type)
{
    bool promises = type >= MESSAGE_VOTE && type <= MESSAGE_APPENDED;
    assert(!promises || core_ballot_is_durable(raft)); /* I2 */
    struct raft_output *output = core_emit(raft, OUTPUT_SEND);
    output->slot = slot;
    struct message *message = &output->message;
    message->type = type;
    memcpy(message->peer.cluster, core_cluster(raft), CLUSTER_ID_SIZE);
    message->peer.history = core_history(raft);
    message->peer.from = raft->node;
    message->peer.from_incarnation = raft->incarnation;
    message->peer.to = to;
    message->peer.to_incarnation = to_incarnation;
    message->peer.term = raft->durable_term;
    return message;
}

struct message *core_send(struct raft *raft, uint32_t slot, enum message_type type)
{
    const struct peer *peer = &raft->peers.at[slot];
    return core_reply(raft, slot, peer->node, peer->incarnation, type);
}

/* Prints into the texts of this step; NULL: they are full. */
static const char *print(struct raft *raft, const char *format, va_list args)
{
    char *at = (char *)bytes_reserve(&raft->texts, TEXTS_CAPACITY - raft->texts.size);
    size_t capacity = TEXTS_CAPACITY - raft->texts.size;
    int size = vsnprintf(at, capacity, format, args);
    if (size < 0 || (size_t)size >= capacity)
        return NULL;
    raft->texts.size += (size_t)size + 1;
    return at;
}

const char *core_print(struct raft *raft, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    const char *text = print(raft, format, args);
    va_end(args);
    return text;
}

void core_warn(struct raft *raft, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    const char *text = print(raft, format, args);
    va_end(args);
    if (text)
        core_emit(raft, OUTPUT_WARNING)->text = text;
}

void core_fatal(struct raft *raft, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    const char *text = print(raft, format, args);
    va_end(args);
    raft->failed = true;
    core_emit(raft, OUTPUT_FATAL)->text = text ? text : "the log differs from the leader's";
}

bool core_ballot_is_durable(const struct raft *raft)
{
    return !raft->ballot_dirty && raft->balloted == raft->ballot_ticket;
}

void core_set_term(struct raft *raft, uint64_t term, uint64_t vote)
{
    assert(term >= raft->term);
    assert(term > raft->term || raft->vote == 0);
    if (term > raft->term) {
        raft->verified = 0;
        raft->leader_link_down = false;
        raft->ack_pending = raft->nack_pending = false;
        for (uint32_t i = 0; i < raft->peers.count; i++)
            raft->peers.at[i].vote.pending = false;
    }
    raft->term = term;
    raft->vote = vote;
    raft->ballot_dirty = true;
}

void core_emit_ballot(struct raft *raft)
{
    if (!raft->ballot_dirty)
        return;
    raft->ballot_dirty = false;
    raft->ballot_ticket = ++raft->ticket;
    bytes_clear(&raft->note_sent);
    if (raft->has_note)
        members_encode(&raft->note, &raft->note_sent);
    struct message *message = core_storage_message(raft, MESSAGE_BALLOT);
    message->ballot.life = raft->life;
    message->ballot.ticket = raft->ballot_ticket;
    message->ballot.term = raft->term;
    message->ballot.vote = raft->vote;
    message->ballot.note = bytes_span(&raft->note_sent);
}

const struct members *core_members(const struct raft *raft)
{
    if (raft->config_count > 0)
        return &raft->configs[raft->config_count - 1].members;
    return &raft->note;
}

void core_add_config(struct raft *raft, struct span record)
{
    struct entry entry;
    struct config_mark mark = {.index = entry_index_of(record)};
    if (entry_decode(record, &entry) || members_decode(entry.body, &mark.members)) {
        core_fatal(raft, "the configuration at log index %llu cannot be read",
                   (unsigned long long)mark.index);
        return;
    }
    if (raft->config_count == RAFT_CONFIGS_MAX) {
        memmove(raft->configs, raft->configs + 1, sizeof raft->configs - sizeof *raft->configs);
        raft->config_count--;
    }
    raft->configs[raft->config_count++] = mark;
}

const uint8_t *core_cluster(const struct raft *raft)
{
    const struct members *members = core_members(raft);
    return members->count > 0 ? members->cluster : raft->leader_cluster;
}

uint64_t core_history(const struct raft *raft)
{
    const struct members *members = core_members(raft);
    if (raft->leader_history_known && (members->count == 0 || raft->self < 0))
        return raft->leader_history;
    return members->parent != 0 ? members->history : 0;
}

uint64_t core_config_index(const struct raft *raft)
{
    return raft->config_count > 0 ? raft->configs[raft->config_count - 1].index : 0;
}

bool core_votes(const struct raft *raft)
{
    return raft->self >= 0 && member_votes(&core_members(raft)->at[raft->self]);
}

bool core_is_replica(const struct raft *raft)
{
    return raft->role == ROLE_FOLLOWER && raft->self >= 0 && !core_votes(raft) &&
           core_members(raft)->at[raft->self].now == MEMBER_REPLICA;
}

struct raft_commit_point core_replica_commit(const struct raft *raft)
{
    if (!core_is_replica(raft) || !raft_log_knows(&raft->log, raft->commit))
        return (struct raft_commit_point){0};
    return (struct raft_commit_point){core_members(raft)->history, raft->commit,
                                      raft_log_term(&raft->log, raft->commit)};
}

int core_slot(struct raft *raft, const uint8_t key[RAFT_KEY_SIZE], const char *endpoint)
{
    int slot = peers_add(&raft->peers, key, endpoint);
    if (slot >= 0)
        return slot;
    uint64_t keep = 1ull << raft->ack_slot | 1ull << raft->leader;
    for (uint32_t i = 0; i < raft->peers.count && raft->config_count == 0; i++)
        keep |= (uint64_t)raft->peers.at[i].listed << i;
    return peers_reuse(&raft->peers, key, endpoint, keep);
}

bool core_is_member(const struct raft *raft, uint32_t slot, const struct peer_head *head)
{
    const struct peer *peer = &raft->peers.at[slot];
    return peers_is_active(peer) && head->from == peer->node &&
           head->from_incarnation == peer->incarnation;
}

void core_set_leader(struct raft *raft, uint32_t slot)
{
    if (raft->leader == slot)
        return;
    raft->leader = slot;
    raft->epoch++;
    raft->ack_pending = raft->nack_pending = false;
}

static enum raft_role resting_role(const struct raft *raft)
{
    if (raft->storage_inconsistent)
        return ROLE_OUTSIDE;
    if (core_members(raft)->count == 0)
        return raft->outside_reason ? ROLE_OUTSIDE : ROLE_BOOTSTRAP;
    if (!raft->inside)
        return ROLE_OUTSIDE;
    return raft->config_count > 0 ? ROLE_FOLLOWER : ROLE_BOOTSTRAP;
}

void core_step_down(struct raft *raft)
{
    if (raft->role == ROLE_LEADER || raft->leader == RAFT_SELF)
        core_set_leader(raft, RAFT_NOBODY);
    for (uint32_t i = 0; i < raft->peers.count; i++) {
        peers_forget_fetch(&raft->peers.at[i]);
        raft->peers.at[i].leaving = 0;
        raft->peers.at[i].catchup = (struct catchup){0};
    }
    raft->votes = 0;
    raft->votes_requested = false;
    raft->role = resting_role(raft);
    raft->dirty = true;
}

uint64_t core_random(struct raft *raft, uint64_t below)
{
    raft->random_state += 0x9e3779b97f4a7c15u; /* splitmix64 */
    uint64_t z = raft->random_state;
    z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9u;
    z = (z ^ z >> 27) * 0x94d049bb133111ebu;
    return (z ^ z >> 31) % below;
}

bool core_is_drained(const struct raft *raft)
{
    return (raft->drained || raft->state_lost) &&
           members_count(core_members(raft), MEMBER_VOTER) > 1;
}

/* Two candidates split the votes if they begin within half a round trip of each other. */
uint64_t core_random_timeout_ms(struct raft *raft, uint64_t min_ms, uint64_t max_ms)
{
    return min_ms + core_random(raft, max_ms - min_ms + 1 + 2 * raft->majority_round_trip_ms);
}

void core_restart_election(struct raft *raft)
{
    uint64_t allowance_ms = raft->leader < RAFT_PEERS_MAX
                                ? peers_allowance_ms(&raft->peers.at[raft->leader])
                                : PEERS_ALLOWED_ROUND_TRIPS * raft->majority_round_trip_ms;
    raft->election_due_ms =
        raft->now_ms + allowance_ms +
        core_random_timeout_ms(raft, raft->election_min_ms, raft->election_max_ms);
    if (core_is_drained(raft))
        raft->election_due_ms += RAFT_DRAINED_TIMEOUTS * raft->election_max_ms;
}

void core_truncate(struct raft *raft, uint64_t index)
{
    assert(index >= raft->commit); /* I6 */
    assert(raft->role != ROLE_LEADER);
    raft_log_truncate(&raft->log, index);
    if (raft->stored > index)
        raft->stored = index;
    if (raft->emitted > index)
        raft->emitted = index;
    if (raft->verified > index)
        raft->verified = index;
    for (uint32_t i = 0; i < raft->store_count; i++) {
        struct store_mark *mark = &raft->stores[(raft->store_first + i) % RAFT_STORES_MAX];
        if (mark->last > index)
            mark->last = index;
    }
    while (raft->config_count > 0 && raft->configs[raft->config_count - 1].index > index)
        raft->config_count--;
    if (raft->put_checks.after > index)
        raft->put_checks.after = index;
}

static void emit_refusal(struct raft *raft, uint32_t slot, const struct peer_head *head,
                         struct span txids, struct span scopes, enum err err, struct span detail)
{
    struct span error = SPAN_TEXT(err_name(err));
    if (slot == RAFT_SELF) {
        struct message *message = &core_emit(raft, OUTPUT_REFUSED)->message;
        message->type = MESSAGE_REFUSED;
        message->refused.txids = txids;
        message->refused.scopes = scopes;
        message->refused.error = error;
        message->refused.detail = detail;
        return;
    }
    struct message *message =
        core_reply(raft, slot, head->from, head->from_incarnation, MESSAGE_FORWARD_REFUSED);
    message->forward_refused.txids = txids;
    message->forward_refused.scopes = scopes;
    message->forward_refused.error = error;
    message->forward_refused.detail = detail;
}

void core_refuse_saying(struct raft *raft, uint32_t slot, const struct peer_head *head,
                        struct span records, enum err err, struct span detail)
{
    struct span record;
    size_t begin = raft->txids.size;
    bytes_reserve(&raft->txids, records.size / ENTRY_HEADER_SIZE * TXID_SIZE + TXID_SIZE);
    assert(begin == 0); /* one refusal a step: a second one could move what the first lends */
    while (entry_next(&records, &record)) {
        uint64_t scope = entry_scope_of(record);
        bytes_append(&raft->txids, entry_txid_of(record), TXID_SIZE);
        bytes_append(&raft->scopes, &scope, sizeof scope);
    }
    raft->counters.refused += raft->txids.size / TXID_SIZE;
    for (size_t at = 0; at < raft->txids.size; at += (size_t)TXIDS_PER_MESSAGE * TXID_SIZE) {
        size_t size = raft->txids.size - at;
        if (size > (size_t)TXIDS_PER_MESSAGE * TXID_SIZE)
            size = (size_t)TXIDS_PER_MESSAGE * TXID_SIZE;
        struct span scopes = SPAN(raft->scopes.data + at / TXID_SIZE * 8, size / TXID_SIZE * 8);
        emit_refusal(raft, slot, head, SPAN(raft->txids.data + at, size), scopes, err, detail);
    }
}

void core_refuse(struct raft *raft, uint32_t slot, const struct peer_head *head,
                 struct span records, enum err err)
{
    core_refuse_saying(raft, slot, head, records, err, (struct span){0});
}
