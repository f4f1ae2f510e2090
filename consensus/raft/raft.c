/* raft.c - the table of rules: one for each role and input. */
#include "consensus/raft/raft.h"

#include "consensus/raft/active_config.h"
#include "consensus/raft/bootstrap.h"
#include "consensus/raft/catchup.h"
#include "consensus/raft/cluster_clock.h"
#include "consensus/raft/core.h"
#include "consensus/raft/cut.h"
#include "consensus/raft/distance.h"
#include "consensus/raft/election.h"
#include "consensus/raft/follower.h"
#include "consensus/raft/head_check.h"
#include "consensus/raft/leader.h"
#include "consensus/raft/load.h"
#include "consensus/raft/member_requests.h"
#include "consensus/raft/open_writes.h"
#include "consensus/raft/persist.h"
#include "consensus/raft/proposals.h"
#include "consensus/raft/put_checks.h"
#include "consensus/raft/read_index.h"
#include "consensus/raft/replication.h"
#include "consensus/raft/transfer.h"

#include <assert.h>

static void ignore(struct raft *raft, const struct raft_input *in)
{
}

/* Storage was restarted before the loss of the old links was noticed. */
static void reload(struct raft *raft, const struct raft_input *in)
{
    load_on_storage_lost(raft, in);
    load_on_storage_up(raft, in);
}

static void flush_nothing(struct raft *raft, const struct raft_input *in)
{
    raft->dirty = false;
}

/* What each role does with each input. No cell is empty, so nothing is forgotten. */
/* clang-format off */
static raft_rule *const rules[ROLE_COUNT][ON_COUNT] = {
    [ROLE_LOADING] = {
        [ON_TICK] = load_on_tick,                               [ON_STORAGE_UP] = load_on_storage_up,
        [ON_LOADED] = load_on_loaded,                           [ON_BALLOTED] = ignore,
        [ON_STORED] = ignore,                                   [ON_FETCHED] = load_on_fetched,
        [ON_APPLIED] = ignore,                                  [ON_DISK] = persist_on_disk,
        [ON_STORAGE_LOST] = load_on_storage_lost,               [ON_PROPOSE] = follower_refuse_propose,
        [ON_LINK_DOWN] = ignore,                                [ON_HINT] = bootstrap_on_hint,
        [ON_TRANSFER] = transfer_refuse,                        [ON_DRAIN] = transfer_on_drain,
        [ON_CUT] = ignore,                                      [ON_MEMBERS] = member_requests_refuse,
        [ON_FLUSH] = flush_nothing,                             [ON_MEET] = ignore,
        [ON_MET] = ignore,                                      [ON_NOTE] = ignore,
        [ON_NOTED] = ignore,                                    [ON_VOTE] = ignore,
        [ON_VOTED] = ignore,                                    [ON_APPEND] = ignore,
        [ON_APPENDED] = ignore,                                 [ON_FORWARD] = ignore,
        [ON_FORWARD_REFUSED] = follower_on_forward_refused,     [ON_TIMEOUT_NOW] = ignore,
        [ON_READ_INDEX] = read_index_refuse,                    [ON_ASK_INDEX] = ignore,
        [ON_INDEX_IS] = ignore,                                 [ON_ASK_MEMBERS] = ignore,
        [ON_TELL_MEMBERS] = member_requests_on_tell_members,    [ON_SNAPSHOT_PART] = ignore,
        [ON_SNAPSHOT_WRITTEN] = ignore,                         [ON_SNAPSHOT] = ignore,
        [ON_SNAPSHOT_TAKEN] = ignore,                           [ON_CHECKED] = ignore,
        [ON_CHECKER] = put_checks_on_checker,
    },
    [ROLE_BOOTSTRAP] = {
        [ON_TICK] = bootstrap_on_tick,                          [ON_STORAGE_UP] = reload,
        [ON_LOADED] = ignore,                                   [ON_BALLOTED] = persist_on_balloted,
        [ON_STORED] = follower_on_stored,                       [ON_FETCHED] = ignore,
        [ON_APPLIED] = persist_on_applied,                      [ON_DISK] = persist_on_disk,
        [ON_STORAGE_LOST] = load_on_storage_lost,               [ON_PROPOSE] = follower_on_propose,
        [ON_LINK_DOWN] = ignore,                                [ON_HINT] = bootstrap_on_hint,
        [ON_TRANSFER] = transfer_refuse,                        [ON_DRAIN] = transfer_on_drain,
        [ON_CUT] = ignore,                                      [ON_MEMBERS] = member_requests_forward,
        [ON_FLUSH] = follower_on_flush,                         [ON_MEET] = bootstrap_on_meet,
        [ON_MET] = bootstrap_on_met,                            [ON_NOTE] = bootstrap_on_note,
        [ON_NOTED] = bootstrap_on_noted,                        [ON_VOTE] = election_on_vote,
        [ON_VOTED] = election_on_voted,                         [ON_APPEND] = follower_on_append,
        [ON_APPENDED] = ignore,                                 [ON_FORWARD] = follower_refuse_forward,
        [ON_FORWARD_REFUSED] = follower_on_forward_refused,     [ON_TIMEOUT_NOW] = ignore,
        [ON_READ_INDEX] = read_index_refuse,                    [ON_ASK_INDEX] = read_index_refuse_peer,
        [ON_INDEX_IS] = read_index_on_index_is,                 [ON_ASK_MEMBERS] = ignore,
        [ON_TELL_MEMBERS] = member_requests_on_tell_members,    [ON_SNAPSHOT_PART] = ignore,
        [ON_SNAPSHOT_WRITTEN] = catchup_on_written,             [ON_SNAPSHOT] = catchup_on_snapshot,
        [ON_SNAPSHOT_TAKEN] = ignore,                           [ON_CHECKED] = ignore,
        [ON_CHECKER] = put_checks_on_checker,
    },
    [ROLE_OUTSIDE] = {
        [ON_TICK] = ignore,                                     [ON_STORAGE_UP] = reload,
        [ON_LOADED] = ignore,                                   [ON_BALLOTED] = persist_on_balloted,
        [ON_STORED] = follower_on_stored,                       [ON_FETCHED] = ignore,
        [ON_APPLIED] = persist_on_applied,                      [ON_DISK] = persist_on_disk,
        [ON_STORAGE_LOST] = load_on_storage_lost,               [ON_PROPOSE] = follower_on_propose,
        [ON_LINK_DOWN] = election_on_link_down,                 [ON_HINT] = bootstrap_on_hint,
        [ON_TRANSFER] = transfer_refuse,                        [ON_DRAIN] = transfer_on_drain,
        [ON_CUT] = ignore,                                      [ON_MEMBERS] = member_requests_forward,
        [ON_FLUSH] = follower_on_flush,                         [ON_MEET] = bootstrap_on_meet,
        [ON_MET] = ignore,                                      [ON_NOTE] = ignore,
        [ON_NOTED] = ignore,                                    [ON_VOTE] = election_on_vote,
        [ON_VOTED] = ignore,                                    [ON_APPEND] = follower_on_append,
        [ON_APPENDED] = ignore,                                 [ON_FORWARD] = follower_refuse_forward,
        [ON_FORWARD_REFUSED] = follower_on_forward_refused,     [ON_TIMEOUT_NOW] = ignore,
        [ON_READ_INDEX] = read_index_refuse,                    [ON_ASK_INDEX] = read_index_refuse_peer,
        [ON_INDEX_IS] = ignore,                                 [ON_ASK_MEMBERS] = ignore,
        [ON_TELL_MEMBERS] = member_requests_on_tell_members,    [ON_SNAPSHOT_PART] = ignore,
        [ON_SNAPSHOT_WRITTEN] = catchup_on_written,             [ON_SNAPSHOT] = catchup_on_snapshot,
        [ON_SNAPSHOT_TAKEN] = ignore,                           [ON_CHECKED] = ignore,
        [ON_CHECKER] = put_checks_on_checker,
    },
    [ROLE_FOLLOWER] = {
        [ON_TICK] = election_on_tick,                           [ON_STORAGE_UP] = reload,
        [ON_LOADED] = ignore,                                   [ON_BALLOTED] = persist_on_balloted,
        [ON_STORED] = follower_on_stored,                       [ON_FETCHED] = ignore,
        [ON_APPLIED] = persist_on_applied,                      [ON_DISK] = persist_on_disk,
        [ON_STORAGE_LOST] = load_on_storage_lost,               [ON_PROPOSE] = follower_on_propose,
        [ON_LINK_DOWN] = election_on_link_down,                 [ON_HINT] = bootstrap_on_hint,
        [ON_TRANSFER] = transfer_refuse,                        [ON_DRAIN] = transfer_on_drain,
        [ON_CUT] = ignore,                                      [ON_MEMBERS] = member_requests_forward,
        [ON_FLUSH] = follower_on_flush,                         [ON_MEET] = bootstrap_on_meet,
        [ON_MET] = ignore,                                      [ON_NOTE] = bootstrap_repeat_note,
        [ON_NOTED] = ignore,                                    [ON_VOTE] = election_on_vote,
        [ON_VOTED] = election_on_voted,                         [ON_APPEND] = follower_on_append,
        [ON_APPENDED] = ignore,                                 [ON_FORWARD] = follower_refuse_forward,
        [ON_FORWARD_REFUSED] = follower_on_forward_refused,     [ON_TIMEOUT_NOW] = transfer_on_timeout_now,
        [ON_READ_INDEX] = read_index_forward,                   [ON_ASK_INDEX] = read_index_refuse_peer,
        [ON_INDEX_IS] = read_index_on_index_is,                 [ON_ASK_MEMBERS] = ignore,
        [ON_TELL_MEMBERS] = member_requests_on_tell_members,    [ON_SNAPSHOT_PART] = ignore,
        [ON_SNAPSHOT_WRITTEN] = catchup_on_written,             [ON_SNAPSHOT] = catchup_on_snapshot,
        [ON_SNAPSHOT_TAKEN] = ignore,                           [ON_CHECKED] = ignore,
        [ON_CHECKER] = put_checks_on_checker,
    },
    [ROLE_PRECANDIDATE] = {
        [ON_TICK] = election_on_tick,                           [ON_STORAGE_UP] = reload,
        [ON_LOADED] = ignore,                                   [ON_BALLOTED] = persist_on_balloted,
        [ON_STORED] = follower_on_stored,                       [ON_FETCHED] = ignore,
        [ON_APPLIED] = persist_on_applied,                      [ON_DISK] = persist_on_disk,
        [ON_STORAGE_LOST] = load_on_storage_lost,               [ON_PROPOSE] = follower_on_propose,
        [ON_LINK_DOWN] = ignore,                                [ON_HINT] = bootstrap_on_hint,
        [ON_TRANSFER] = transfer_refuse,                        [ON_DRAIN] = transfer_on_drain,
        [ON_CUT] = ignore,                                      [ON_MEMBERS] = member_requests_forward,
        [ON_FLUSH] = follower_on_flush,                         [ON_MEET] = bootstrap_on_meet,
        [ON_MET] = ignore,                                      [ON_NOTE] = bootstrap_repeat_note,
        [ON_NOTED] = bootstrap_on_noted,                        [ON_VOTE] = election_on_vote,
        [ON_VOTED] = election_on_voted,                         [ON_APPEND] = follower_on_append,
        [ON_APPENDED] = ignore,                                 [ON_FORWARD] = follower_refuse_forward,
        [ON_FORWARD_REFUSED] = follower_on_forward_refused,     [ON_TIMEOUT_NOW] = ignore,
        [ON_READ_INDEX] = read_index_forward,                   [ON_ASK_INDEX] = read_index_refuse_peer,
        [ON_INDEX_IS] = read_index_on_index_is,                 [ON_ASK_MEMBERS] = ignore,
        [ON_TELL_MEMBERS] = member_requests_on_tell_members,    [ON_SNAPSHOT_PART] = ignore,
        [ON_SNAPSHOT_WRITTEN] = catchup_on_written,             [ON_SNAPSHOT] = catchup_on_snapshot,
        [ON_SNAPSHOT_TAKEN] = ignore,                           [ON_CHECKED] = ignore,
        [ON_CHECKER] = put_checks_on_checker,
    },
    [ROLE_CANDIDATE] = {
        [ON_TICK] = election_on_tick,                           [ON_STORAGE_UP] = reload,
        [ON_LOADED] = ignore,                                   [ON_BALLOTED] = persist_on_balloted,
        [ON_STORED] = follower_on_stored,                       [ON_FETCHED] = ignore,
        [ON_APPLIED] = persist_on_applied,                      [ON_DISK] = persist_on_disk,
        [ON_STORAGE_LOST] = load_on_storage_lost,               [ON_PROPOSE] = follower_on_propose,
        [ON_LINK_DOWN] = ignore,                                [ON_HINT] = bootstrap_on_hint,
        [ON_TRANSFER] = transfer_refuse,                        [ON_DRAIN] = transfer_on_drain,
        [ON_CUT] = ignore,                                      [ON_MEMBERS] = member_requests_forward,
        [ON_FLUSH] = follower_on_flush,                         [ON_MEET] = bootstrap_on_meet,
        [ON_MET] = ignore,                                      [ON_NOTE] = bootstrap_repeat_note,
        [ON_NOTED] = ignore,                                    [ON_VOTE] = election_on_vote,
        [ON_VOTED] = election_on_voted,                         [ON_APPEND] = follower_on_append,
        [ON_APPENDED] = ignore,                                 [ON_FORWARD] = follower_refuse_forward,
        [ON_FORWARD_REFUSED] = follower_on_forward_refused,     [ON_TIMEOUT_NOW] = ignore,
        [ON_READ_INDEX] = read_index_forward,                   [ON_ASK_INDEX] = read_index_refuse_peer,
        [ON_INDEX_IS] = read_index_on_index_is,                 [ON_ASK_MEMBERS] = ignore,
        [ON_TELL_MEMBERS] = member_requests_on_tell_members,    [ON_SNAPSHOT_PART] = ignore,
        [ON_SNAPSHOT_WRITTEN] = catchup_on_written,             [ON_SNAPSHOT] = catchup_on_snapshot,
        [ON_SNAPSHOT_TAKEN] = ignore,                           [ON_CHECKED] = ignore,
        [ON_CHECKER] = put_checks_on_checker,
    },
    [ROLE_LEADER] = {
        [ON_TICK] = leader_on_tick,                             [ON_STORAGE_UP] = reload,
        [ON_LOADED] = ignore,                                   [ON_BALLOTED] = persist_on_balloted,
        [ON_STORED] = replication_on_stored,                    [ON_FETCHED] = replication_on_fetched,
        [ON_APPLIED] = persist_on_applied,                      [ON_DISK] = persist_on_disk,
        [ON_STORAGE_LOST] = load_on_storage_lost,               [ON_PROPOSE] = proposals_on_propose,
        [ON_LINK_DOWN] = replication_on_link_down,              [ON_HINT] = bootstrap_on_hint,
        [ON_TRANSFER] = transfer_on_transfer,                   [ON_DRAIN] = transfer_on_drain,
        [ON_CUT] = cut_on_cut,                                  [ON_MEMBERS] = member_requests_on_members,
        [ON_FLUSH] = leader_on_flush,                           [ON_MEET] = bootstrap_on_meet,
        [ON_MET] = member_requests_on_met,                      [ON_NOTE] = bootstrap_repeat_note,
        [ON_NOTED] = ignore,                                    [ON_VOTE] = election_on_vote,
        [ON_VOTED] = election_on_voted,                         [ON_APPEND] = follower_on_append,
        [ON_APPENDED] = replication_on_appended,                [ON_FORWARD] = proposals_on_forward,
        [ON_FORWARD_REFUSED] = follower_on_forward_refused,     [ON_TIMEOUT_NOW] = ignore,
        [ON_READ_INDEX] = read_index_on_read_index,             [ON_ASK_INDEX] = read_index_on_ask_index,
        [ON_INDEX_IS] = read_index_on_index_is,                 [ON_ASK_MEMBERS] = member_requests_on_ask_members,
        [ON_TELL_MEMBERS] = member_requests_on_tell_members,    [ON_SNAPSHOT_PART] = catchup_on_part,
        [ON_SNAPSHOT_WRITTEN] = ignore,                         [ON_SNAPSHOT] = catchup_on_snapshot,
        [ON_SNAPSHOT_TAKEN] = catchup_on_snapshot_taken,        [ON_CHECKED] = put_checks_on_checked,
        [ON_CHECKER] = put_checks_on_checker,
    },
};
/* clang-format on */

static const enum raft_column columns[INPUT_COUNT] = {
    [INPUT_TICK] = ON_TICK,
    [INPUT_STORAGE_UP] = ON_STORAGE_UP,
    [INPUT_LOADED] = ON_LOADED,
    [INPUT_BALLOTED] = ON_BALLOTED,
    [INPUT_STORED] = ON_STORED,
    [INPUT_FETCHED] = ON_FETCHED,
    [INPUT_APPLIED] = ON_APPLIED,
    [INPUT_DISK] = ON_DISK,
    [INPUT_STORAGE_LOST] = ON_STORAGE_LOST,
    [INPUT_PROPOSE] = ON_PROPOSE,
    [INPUT_PEER] = ON_COUNT,
    [INPUT_LINK_DOWN] = ON_LINK_DOWN,
    [INPUT_HINT] = ON_HINT,
    [INPUT_TRANSFER] = ON_TRANSFER,
    [INPUT_DRAIN] = ON_DRAIN,
    [INPUT_READ_INDEX] = ON_READ_INDEX,
    [INPUT_CUT] = ON_CUT,
    [INPUT_MEMBERS] = ON_MEMBERS,
    [INPUT_SNAPSHOT_PART] = ON_SNAPSHOT_PART,
    [INPUT_SNAPSHOT_WRITTEN] = ON_SNAPSHOT_WRITTEN,
    [INPUT_CHECKED] = ON_CHECKED,
    [INPUT_CHECKER] = ON_CHECKER,
    [INPUT_FLUSH] = ON_FLUSH,
};

static enum raft_column column_of_peer(enum message_type type)
{
    if (type == MESSAGE_TIMEOUT_NOW)
        return ON_TIMEOUT_NOW;
    if (type == MESSAGE_ASK_INDEX || type == MESSAGE_INDEX_IS)
        return type == MESSAGE_ASK_INDEX ? ON_ASK_INDEX : ON_INDEX_IS;
    if (type == MESSAGE_ASK_MEMBERS || type == MESSAGE_TELL_MEMBERS)
        return type == MESSAGE_ASK_MEMBERS ? ON_ASK_MEMBERS : ON_TELL_MEMBERS;
    if (type == MESSAGE_SNAPSHOT || type == MESSAGE_SNAPSHOT_TAKEN)
        return type == MESSAGE_SNAPSHOT ? ON_SNAPSHOT : ON_SNAPSHOT_TAKEN;
    bool known = type >= MESSAGE_MEET && type <= MESSAGE_FORWARD_REFUSED;
    return known ? (enum raft_column)(ON_MEET + (type - MESSAGE_MEET)) : ON_COUNT;
}

_Static_assert(ON_FORWARD_REFUSED - ON_MEET == MESSAGE_FORWARD_REFUSED - MESSAGE_MEET,
               "the columns of peer messages are in the order of their numbers");

static enum raft_column column_of(struct raft *raft, const struct raft_input *in)
{
    if (in->kind != INPUT_PEER)
        return columns[in->kind];
    assert(in->slot < raft->peers.count);
    enum raft_column column = column_of_peer(in->message->type);
    if (column == ON_COUNT || raft->role == ROLE_LOADING || !head_check_passes(raft, in))
        return ON_COUNT;
    return column;
}

/* The api repeats all its proposals in order when it learns of the new epoch. */
static bool is_of_earlier_epoch(const struct raft *raft, const struct message_propose *propose)
{
    return propose->epoch != 0 && propose->epoch != raft->epoch;
}

/* After each step: what had to wait for the ballot is sent as soon as the ballot is durable. */
static void finish(struct raft *raft)
{
    follower_after_step(raft);
    transfer_after_step(raft);
    read_index_after_step(raft);
    put_checks_after_step(raft);
    open_writes_after_step(raft);
    if (!raft->config_is_committed && raft->commit >= core_config_index(raft))
        active_config_refresh(raft);
    core_emit_ballot(raft);
    if (raft->role == ROLE_LOADING || !core_ballot_is_durable(raft))
        return;
    election_on_ballot_durable(raft);
    bootstrap_on_ballot_durable(raft);
    core_emit_ballot(raft);
}

static bool named_twice(const struct raft_options *options)
{
    for (uint32_t i = 0; i < options->voter_count; i++)
        for (uint32_t j = 0; j < i; j++)
            if (memcmp(options->voters[i].key, options->voters[j].key, RAFT_KEY_SIZE) == 0)
                return true;
    return false;
}

const char *raft_wrong_option(const struct raft *raft, const struct raft_options *options)
{
    uint32_t listed = raft->peers.count + 1;
    if (raft->node == 0)
        return "node: this node has no id";
    if (options->voter_count > RAFT_VOTERS_MAX + 1 || listed > RAFT_VOTERS_MAX)
        return "member: at most 9 are allowed, including this node";
    if (named_twice(options))
        return "member: two of them have the same key";
    if (raft->expect < listed || raft->expect > RAFT_VOTERS_MAX)
        return "expect: must be at most 9, and at least the number of listed members; the list "
               "must include this node's key";
    if (raft->heartbeat_ms == 0 || raft->heartbeat_ms * 2 > raft->election_min_ms)
        return "heartbeat_ms: must be at most half of election_min_ms";
    if (raft->election_min_ms > raft->election_max_ms)
        return "election_min_ms: more than election_max_ms";
    return NULL;
}

static void take_options(struct raft *raft, const struct raft_options *options)
{
    raft->node = options->node;
    memcpy(raft->key, options->key, RAFT_KEY_SIZE);
    const char *endpoint = options->endpoint ? options->endpoint : "";
    members_copy_endpoint(raft->endpoint, endpoint, strlen(endpoint));
    raft->heartbeat_ms = options->heartbeat_ms ? options->heartbeat_ms : 100;
    raft->election_min_ms = options->election_min_ms ? options->election_min_ms : 500;
    raft->election_max_ms = options->election_max_ms ? options->election_max_ms : 1000;
    raft->catchup_rate = options->catchup_rate;
    raft->catchup_entries =
        options->catchup_entries ? options->catchup_entries : CATCHUP_ENTRIES_DEFAULT;
    raft->random_state = options->seed;
    memcpy(raft->random_cluster, options->cluster, CLUSTER_ID_SIZE);
    raft->random_history = options->history;
    raft->joins = options->joins;
    raft->joins_by_itself = options->joins_by_itself;
    raft->known_commit = options->committed;
    for (uint32_t i = 0; i < options->voter_count && i <= RAFT_VOTERS_MAX; i++) {
        const struct raft_voter *voter = &options->voters[i];
        if (memcmp(voter->key, raft->key, RAFT_KEY_SIZE) == 0)
            continue;
        int slot = peers_add(&raft->peers, voter->key, voter->endpoint);
        raft->peers.at[slot].listed = true;
    }
    raft->expect = options->expect ? options->expect : raft->peers.count + 1;
}

void raft_outputs_close(struct raft_outputs *outputs)
{
    bytes_free(outputs->at);
    *outputs = (struct raft_outputs){0};
}

enum err raft_open(struct raft **out, const struct raft_options *options, uint64_t now_ms)
{
    struct raft *raft = bytes_zeroed(1, sizeof *raft);
    *out = raft;
    raft->now_ms = now_ms;
    raft->leader = RAFT_NOBODY;
    raft->self = -1;
    raft->role = ROLE_LOADING;
    raft->tail_bytes = RAFT_TAIL_BYTES;
    raft_log_reset(&raft->log, 0);
    take_options(raft, options);
    return raft_wrong_option(raft, options) != NULL ? ERR_CONFIG : ERR_NONE;
}

void raft_close(struct raft **out)
{
    struct raft *raft = *out;
    if (raft == NULL)
        return;
    raft_log_close(&raft->log);
    peers_close(&raft->peers);
    bytes_close(&raft->texts);
    bytes_close(&raft->txids);
    bytes_close(&raft->scopes);
    bytes_close(&raft->note_sent);
    bytes_close(&raft->rows);
    bytes_close(&raft->load_tail);
    bytes_close(&raft->load_configs);
    bytes_close(&raft->store_scratch);
    bytes_close(&raft->forward);
    bytes_close(&raft->forward_sent);
    bytes_close(&raft->transfer.held);
    open_writes_close(raft);
    put_checks_close(raft);
    bytes_free(raft);
    *out = NULL;
}

void raft_step(struct raft *raft, const struct raft_input *in, struct raft_outputs *outputs)
{
    outputs->count = 0;
    if (raft->failed)
        return;
    raft->out = outputs;
    raft->wall_ns = in->wall_ns;
    raft->wall_error_ns = in->wall_error_ns;
    if (in->now_ms > raft->now_ms)
        raft->now_ms = in->now_ms;
    bytes_clear(&raft->texts);
    bytes_clear(&raft->txids);
    bytes_clear(&raft->scopes);
    if (in->links != NULL)
        distance_on_links(raft, in->links);
    if (in->kind == INPUT_LINK_DOWN)
        distance_on_link_down(raft, in->slot);
    enum raft_column column = column_of(raft, in);
    if (column == ON_PROPOSE && is_of_earlier_epoch(raft, &in->message->propose))
        follower_refuse_propose(raft, in);
    else if (column != ON_COUNT)
        rules[raft->role][column](raft, in);
    if (raft->failed)
        return;
    cluster_clock_after_step(raft);
    finish(raft);
    raft_assert(raft);
}

raft_rule *raft_rule_at(enum raft_role role, enum raft_column column)
{
    return rules[role][column];
}
