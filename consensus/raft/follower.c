#include "consensus/raft/follower.h"

#include "consensus/raft/active_config.h"
#include "consensus/raft/forwards.h"
#include "consensus/raft/persist.h"
#include "consensus/raft/put_checks.h"
#include "protocol/log/entry.h"
#include "protocol/tables/settings.h"

#include <assert.h>

static void reject_append(struct raft *raft, uint64_t index)
{
    raft->nack_pending = true;
    raft->nack_index = index;
    raft->nack_term = raft_log_knows(&raft->log, index) ? raft_log_term(&raft->log, index) : 0;
}

/* Where the leader should try next (Raft section 5.3): the highest index at which the logs can
 * still agree, but never below the commit index. */
static uint64_t conflict_hint(const struct raft *raft, const struct message_append *append)
{
    uint64_t top = append->prev_index - 1;
    if (top > raft->log.last)
        top = raft->log.last;
    if (top <= raft->commit)
        return raft->commit;
    uint64_t found = raft_log_find(&raft->log, top, append->prev_term);
    return found > raft->commit ? found : raft->commit;
}

/* Checks everything before anything is changed: an append is taken as a whole or not at all. */
static bool is_valid(const struct message *message, uint64_t *last)
{
    struct span rest = message->append.entries, record;
    uint64_t index = message->append.prev_index, term = message->append.prev_term;
    while (entry_next(&rest, &record)) {
        if (entry_index_of(record) != index + 1 || entry_term_of(record) < term ||
            entry_term_of(record) > message->peer.term || !entry_is_intact(record))
            return false;
        term = entry_term_of(record);
        index++;
    }
    *last = index;
    return rest.size == 0;
}

static bool append_entry(struct raft *raft, struct span record)
{
    uint64_t index = entry_index_of(record);
    if (index <= raft->log.last) {
        bool same = index < raft->log.known_from ||
                    raft_log_term(&raft->log, index) == entry_term_of(record);
        if (same)
            return true;
        if (index <= raft->commit) {
            core_fatal(raft, "the leader replaces log index %llu, which is committed here",
                       (unsigned long long)index);
            return false;
        }
        core_truncate(raft, index - 1);
    }
    if (raft->log.has_hash && !entry_follows(record, raft->log.last_hash)) {
        core_fatal(raft, "log index %llu does not follow the entry before it: the hashes differ",
                   (unsigned long long)index);
        return false;
    }
    raft_log_append(&raft->log, record);
    put_checks_on_append(raft, record);
    forwards_on_append(raft, record);
    uint8_t kind = entry_kind_of(record);
    if (kind == ENTRY_BOOTSTRAP || kind == ENTRY_CONFIG)
        core_add_config(raft, record);
    return !raft->failed;
}

static bool append_entries(struct raft *raft, struct span rest)
{
    struct span record;
    while (entry_next(&rest, &record))
        if (!append_entry(raft, record))
            return false;
    active_config_refresh(raft);
    return true;
}

/* I7: both logs have the same hash at the commit index, or one of them is wrong and the node must
 * stop. */
static void compare_hash(struct raft *raft, const struct message_append *append)
{
    uint64_t index = append->commit_index;
    if (append->commit_hash.size != HASH_SIZE || index == 0 || index > raft->verified ||
        index < raft->log.held)
        return;
    if (memcmp(entry_hash_of(raft_log_record(&raft->log, index)), append->commit_hash.data,
               HASH_SIZE) != 0)
        core_fatal(raft, "the local log differs from the leader's at commit index %llu",
                   (unsigned long long)index);
}

static void advance_commit(struct raft *raft, const struct message_append *append, uint64_t last)
{
    uint64_t commit = append->commit_index < last ? append->commit_index : last; /* I5 */
    if (commit > raft->commit)
        raft->commit = commit;
}

/* The leader may not be in the own configuration yet: it gets its replies at the id that it
 * names. */
static void remember_leader(struct raft *raft, const struct raft_input *in)
{
    struct peer *peer = &raft->peers.at[in->slot];
    memcpy(raft->leader_cluster, in->message->peer.cluster, CLUSTER_ID_SIZE);
    raft->leader_history_known = true;
    raft->leader_history = in->message->peer.history;
    if (peer->member >= 0)
        return;
    peer->node = in->message->peer.from;
    peer->incarnation = in->message->peer.from_incarnation;
}

void follower_check_cluster(struct raft *raft, const struct peer_head *head)
{
    static const uint8_t none[CLUSTER_ID_SIZE];
    bool same = memcmp(head->cluster, raft->leader_cluster, CLUSTER_ID_SIZE) == 0 &&
                head->history == raft->leader_history;
    bool other = !same && memcmp(head->cluster, none, CLUSTER_ID_SIZE) != 0;
    if (!other || raft->now_ms < raft->leader_heard_ms + raft->election_max_ms)
        return;
    memset(raft->leader_cluster, 0, CLUSTER_ID_SIZE);
    raft->leader_history_known = false;
}

void follower_accept_leader(struct raft *raft, const struct raft_input *in)
{
    if (in->message->peer.term > raft->term) {
        core_set_term(raft, in->message->peer.term, 0);
        raft->epoch++; /* messages to the leader may have been lost with its old term */
    }
    if (raft->role == ROLE_PRECANDIDATE || raft->role == ROLE_CANDIDATE ||
        raft->role == ROLE_LEADER)
        core_step_down(raft);
    core_set_leader(raft, in->slot);
    remember_leader(raft, in);
    raft->leader_heard_ms = raft->now_ms;
    raft->leader_link_down = false;
    raft->urgent_timeouts = 0;
    core_restart_election(raft);
    if (raft->verified_term != raft->term)
        raft->verified = 0;
    raft->verified_term = raft->term;
}

static void note_sender(struct raft *raft, const struct raft_input *in)
{
    raft->ack_slot = in->slot;
    raft->ack_to = in->message->peer.from;
    raft->ack_to_incarnation = in->message->peer.from_incarnation;
    raft->ack_term = raft->term;
    raft->ack_round = in->message->append.round;
    raft->dirty = true;
}

static void reject_old_term(struct raft *raft, const struct raft_input *in)
{
    const struct peer_head *head = &in->message->peer;
    if (!core_ballot_is_durable(raft))
        return; /* the leader repeats it */
    struct message *message =
        core_reply(raft, in->slot, head->from, head->from_incarnation, MESSAGE_APPENDED);
    message->appended.round = in->message->append.round;
    message->appended.hint_index = message->appended.commit_index = raft->commit;
    message->appended.wall_ns = raft->wall_ns;
    message->appended.feature_level = SETTINGS_FEATURE_LEVEL;
}

static bool log_matches(struct raft *raft, const struct message_append *append)
{
    uint64_t prev = append->prev_index;
    if (prev < raft->log.known_from) /* entries below this are committed here and cannot conflict */
        return true;
    return prev <= raft->log.last && raft_log_term(&raft->log, prev) == append->prev_term;
}

void follower_on_append(struct raft *raft, const struct raft_input *in)
{
    const struct message *message = in->message;
    const struct message_append *append = &message->append;
    uint64_t last;
    /* Nodes outside of their own configuration do reply: that is how they get the log. */
    if (raft->storage_inconsistent)
        return;
    if (!is_valid(message, &last)) {
        if (!raft->peers.at[in->slot].warned)
            core_warn(raft, "entries from the peer at %s are corrupt and were ignored",
                      raft->peers.at[in->slot].endpoint);
        raft->peers.at[in->slot].warned = true;
        return;
    }
    if (message->peer.term < raft->term) { /* the reply raises the sender's term (I12) */
        reject_old_term(raft, in);
        return;
    }
    if (raft->role == ROLE_LEADER && message->peer.term == raft->term) {
        core_fatal(raft, "two leaders in term %llu", (unsigned long long)raft->term); /* I1 */
        return;
    }
    follower_accept_leader(raft, in);
    note_sender(raft, in);
    if (append->log_now != 0) {
        raft->leader_log_time = append->log_now;
        raft->leader_clock = append->clock_now;
        raft->leader_log_time_ms = raft->now_ms;
    }
    if (append->commit_index > raft->leader_commit) /* also while the own log is far behind */
        raft->leader_commit = append->commit_index;
    if (!log_matches(raft, append)) {
        if (append->prev_index <= raft->commit)
            core_fatal(raft, "the leader's log differs at index %llu, which is committed here",
                       (unsigned long long)append->prev_index);
        else
            reject_append(raft, conflict_hint(raft, append));
        return;
    }
    if (!append_entries(raft, append->entries))
        return;
    if (raft->verified < last)
        raft->verified = last;
    advance_commit(raft, append, last);
    compare_hash(raft, append);
    if (!append->quiet && (append->entries.size == 0 || raft->stored >= last))
        raft->ack_pending = true;
}

void follower_on_stored(struct raft *raft, const struct raft_input *in)
{
    if (persist_confirm(raft, &in->message->stored) && raft->verified_term == raft->term &&
        raft->verified > 0 && raft->leader != RAFT_NOBODY)
        raft->ack_pending = true;
}

static void send_forward(struct raft *raft)
{
    struct bytes empty = raft->forward_sent;
    bytes_clear(&empty);
    raft->forward_sent = raft->forward;
    raft->forward = empty;
    struct message *message = core_send(raft, raft->leader, MESSAGE_FORWARD);
    message->forward.records = bytes_span(&raft->forward_sent);
    raft->counters.forwarded++;
}

void follower_on_propose(struct raft *raft, const struct raft_input *in)
{
    struct span rest = in->message->propose.records, record;
    uint32_t count;
    if (entry_count(rest, &count)) {
        core_refuse(raft, RAFT_SELF, NULL, rest, ERR_BAD_REQUEST);
        return;
    }
    if (raft->leader == RAFT_NOBODY) {
        core_refuse(raft, RAFT_SELF, NULL, rest, ERR_NO_LEADER);
        return;
    }
    bool sent = false;
    while (rest.size > 0) {
        struct span before = rest;
        if (!entry_next(&rest, &record))
            break;
        bool full = raft->forward.size > 0 && raft->forward.size + record.size > RAFT_FORWARD_BYTES;
        if (full && sent) { /* two messages in one step are enough (I28) */
            core_refuse(raft, RAFT_SELF, NULL, before, ERR_BUSY);
            break;
        }
        if (!forwards_admit(raft, record))
            continue;
        if (full) {
            send_forward(raft);
            sent = true;
        }
        bytes_append_span(&raft->forward, record);
        raft->forward_epoch = raft->epoch;
    }
    raft->dirty = true;
}

void follower_refuse_propose(struct raft *raft, const struct raft_input *in)
{
    core_refuse(raft, RAFT_SELF, NULL, in->message->propose.records, ERR_NO_LEADER);
}

void follower_refuse_forward(struct raft *raft, const struct raft_input *in)
{
    core_refuse(raft, in->slot, &in->message->peer, in->message->forward.records, ERR_NO_LEADER);
}

void follower_on_forward_refused(struct raft *raft, const struct raft_input *in)
{
    const struct message_forward_refused *refused = &in->message->forward_refused;
    forwards_on_refusal(raft);
    bytes_clear(&raft->txids);
    bytes_append_span(&raft->txids, refused->txids);
    bytes_append_span(&raft->scopes, refused->scopes);
    struct message *message = &core_emit(raft, OUTPUT_REFUSED)->message;
    message->type = MESSAGE_REFUSED;
    message->refused.txids = bytes_span(&raft->txids);
    message->refused.scopes = bytes_span(&raft->scopes);
    message->refused.error =
        SPAN_TEXT(err_name(err_by_name((const char *)refused->error.data, refused->error.size)));
    message->refused.detail = refused->detail;
}

static void send_appended(struct raft *raft, bool ok)
{
    struct message *message =
        core_reply(raft, raft->ack_slot, raft->ack_to, raft->ack_to_incarnation, MESSAGE_APPENDED);
    struct message_appended *reply = &message->appended;
    reply->round = raft->ack_round;
    reply->ok = ok;
    reply->wall_ns = raft->wall_ns;
    reply->drained = raft->drained || raft->state_lost;
    reply->state_lost = raft->state_lost;
    reply->feature_level = SETTINGS_FEATURE_LEVEL;
    reply->erased_ts = raft->erased_ts;
    if (ok) {
        reply->match_index = raft->verified < raft->stored ? raft->verified : raft->stored;
    } else {
        reply->hint_index = raft->nack_index;
        reply->hint_term = raft->nack_term;
    }
    reply->commit_index = raft->commit;
}

void follower_after_step(struct raft *raft)
{
    if (raft->forward.size == 0 || raft->forward_epoch == raft->epoch)
        return;
    core_refuse(raft, RAFT_SELF, NULL, bytes_span(&raft->forward), ERR_NO_LEADER);
    bytes_clear(&raft->forward);
}

static void flush_forward(struct raft *raft)
{
    if (raft->forward.size == 0)
        return;
    if (raft->leader < RAFT_PEERS_MAX) {
        send_forward(raft);
        return;
    }
    struct span records = bytes_span(&raft->forward);
    core_refuse(raft, RAFT_SELF, NULL, records, ERR_NO_LEADER);
    bytes_clear(&raft->forward);
}

void follower_on_flush(struct raft *raft, const struct raft_input *in)
{
    raft->dirty = false;
    persist_flush(raft);
    flush_forward(raft);
    if (!core_ballot_is_durable(raft))
        return; /* BALLOTED sets `dirty` again */
    if (raft->nack_pending)
        send_appended(raft, false);
    else if (raft->ack_pending)
        send_appended(raft, true);
    raft->nack_pending = raft->ack_pending = false;
}
