#include "consensus/raft/load.h"

#include "consensus/raft/active_config.h"
#include "consensus/raft/bootstrap.h"
#include "consensus/raft/put_checks.h"
#include "protocol/log/entry.h"

static void request_load(struct raft *raft)
{
    raft->load_requested = true;
    raft->load_next = 0;
    raft->load_due_ms = raft->now_ms + RAFT_RETRY_MS;
    core_storage_message(raft, MESSAGE_LOAD);
}

static void request_page(struct raft *raft)
{
    raft->load_ticket = ++raft->ticket;
    raft->load_due_ms = raft->now_ms + RAFT_RETRY_MS;
    struct message *message = core_storage_message(raft, MESSAGE_FETCH);
    message->fetch.ticket = raft->load_ticket;
    message->fetch.from = raft->load_next;
    message->fetch.to = raft->load_upto;
    message->fetch.bytes = RAFT_STORE_BYTES;
}

void load_on_storage_up(struct raft *raft, const struct raft_input *in)
{
    request_load(raft);
}

void load_on_tick(struct raft *raft, const struct raft_input *in)
{
    if (raft->now_ms < raft->load_due_ms)
        return;
    if (raft->load_requested)
        request_load(raft);
    else if (raft->load_next > 0)
        request_page(raft);
}

static void stay_outside(struct raft *raft, const char *why)
{
    raft->role = ROLE_OUTSIDE;
    raft->outside_reason = why;
    raft->storage_inconsistent = true;
    raft->may_campaign = raft->inside = false;
    core_warn(raft, "this node is not a voter: %s", why);
}

static const char awaits_join[] =
    "this node does not bootstrap a cluster: start it with --join tcp://HOST:PORT, or clear its "
    "directory and create a cluster with `changeagent node init`";

const char load_joins_by_itself[] = "a cluster to accept its request to join";

static void await_join(struct raft *raft)
{
    const char *reason = raft->joins_by_itself ? load_joins_by_itself : awaits_join;
    raft->role = ROLE_OUTSIDE;
    raft->outside_reason = raft->may_vote ? reason : active_config_damaged;
}

static void load_configs(struct raft *raft)
{
    struct span rest = bytes_span(&raft->load_configs), record;
    raft->config_count = 0;
    while (entry_next(&rest, &record))
        if (entry_index_of(record) <= raft->log.last)
            core_add_config(raft, record);
}

static bool is_alone(const struct raft *raft)
{
    return raft->self >= 0 && members_count(core_members(raft), MEMBER_VOTER) == 1;
}

/* The state on disk lags behind the log, and a replica may be without a leader for days. An entry
 * with the same index and term as a committed one is that entry (Raft section 5.3). */
static void restore_commit(struct raft *raft)
{
    const struct raft_commit_point *known = &raft->known_commit;
    if (known->index > raft->commit && !raft->state_lost &&
        known->history == core_members(raft)->history && known->index <= raft->log.last &&
        raft_log_knows(&raft->log, known->index) &&
        raft_log_term(&raft->log, known->index) == known->term)
        raft->commit = known->index;
}

/* Everything is read: computes role and configuration. */
static void finish_load(struct raft *raft)
{
    struct span rest = bytes_span(&raft->load_tail), record;
    while (entry_next(&rest, &record)) {
        if (entry_index_of(record) != raft->log.last + 1 ||
            entry_term_of(record) < raft_log_last_term(&raft->log) || !entry_is_intact(record)) {
            core_fatal(raft, "the log in storage has a gap after index %llu",
                       (unsigned long long)raft->log.last);
            return;
        }
        raft_log_append(&raft->log, record);
    }
    raft->load_next = 0;
    bytes_close(&raft->load_tail);
    raft->emitted = raft->stored = raft->log.last;
    raft->commit = raft->applied = raft->load_applied;
    raft->put_checks.after = raft->log.last;
    raft->put_checks.validators = PUT_CHECKS_UNKNOWN;
    if (raft->state_lost) /* that entry is cut: storage cannot apply it */
        raft->commit_emitted = raft->commit;
    load_configs(raft);
    if (raft->failed)
        return;
    restore_commit(raft);
    if (raft->leader_commit < raft->commit)
        raft->leader_commit = raft->commit;
    raft->role = raft->config_count > 0 ? ROLE_FOLLOWER : ROLE_BOOTSTRAP;
    raft->meet_due_ms = raft->now_ms;
    raft->dirty = true;
    core_restart_election(raft);
    active_config_refresh(raft);
    if (is_alone(raft)) /* no other node can be the leader */
        raft->election_due_ms = raft->now_ms;
    if (raft->load_lacks_applied)
        stay_outside(raft, "the applied entries are no longer in the log");
    else if (raft->term < raft_log_last_term(&raft->log))
        stay_outside(raft, "the ballot is older than the log");
    else if (raft->role == ROLE_BOOTSTRAP && (raft->joins || !raft->may_vote) && !raft->has_note)
        await_join(raft);
    else if (raft->role == ROLE_BOOTSTRAP)
        bootstrap_begin(raft);
}

static void load_ballot(struct raft *raft, const struct message_loaded *loaded)
{
    raft->storage_inconsistent = raft->may_campaign = raft->inside = false;
    raft->outside_reason = NULL;
    raft->removal_reported = 0;
    raft->life = loaded->life;
    raft->incarnation = loaded->incarnation;
    raft->may_vote = loaded->may_vote;
    raft->term = raft->durable_term = loaded->term;
    raft->vote = loaded->vote;
    raft->ballot_dirty = false;
    raft->balloted = raft->ballot_ticket;
    raft->has_note = loaded->note.size > 0;
    raft->note = (struct members){0};
    if (raft->has_note && members_decode(loaded->note, &raft->note))
        core_fatal(raft, "the first configuration, in the ballot, cannot be read");
}

void load_on_loaded(struct raft *raft, const struct raft_input *in)
{
    const struct message_loaded *loaded = &in->message->loaded;
    if (!raft->load_requested)
        return;
    raft->load_requested = false;
    load_ballot(raft, loaded);
    bytes_clear(&raft->load_tail);
    bytes_append_span(&raft->load_tail, loaded->tail);
    bytes_clear(&raft->load_configs);
    bytes_append_span(&raft->load_configs, loaded->configs);
    raft->load_applied = loaded->applied_index;
    raft->first_index = loaded->first_index;
    raft->incoming_size = 0;
    raft->state_lost = loaded->state_lost;
    bool has_tail = loaded->tail.size >= ENTRY_HEADER_SIZE;
    uint64_t base = has_tail ? entry_index_of(loaded->tail) - 1 : loaded->last_index;
    raft->load_lacks_applied = loaded->applied_index > loaded->last_index;
    if (raft->load_lacks_applied) {
        raft->load_applied = loaded->last_index;
    }
    /* Terms are needed for all entries that may still conflict, so from the applied index on. The
     * hash of the last entry comes with them. */
    uint64_t first = loaded->first_index > 1 ? loaded->first_index : 1;
    uint64_t from = raft->load_applied > first ? raft->load_applied : first;
    if (from > base && (has_tail || base == 0)) {
        raft_log_reset(&raft->log, base);
        finish_load(raft);
        return;
    }
    raft_log_reset(&raft->log, from - 1);
    raft->load_next = from;
    raft->load_upto = base;
    request_page(raft);
}

void load_on_fetched(struct raft *raft, const struct raft_input *in)
{
    const struct message_fetched *fetched = &in->message->fetched;
    if (raft->load_next == 0 || fetched->ticket != raft->load_ticket)
        return;
    if (span_is(fetched->error, "E_TRUNCATED")) { /* storage has applied and cut them meanwhile */
        raft->load_next = 0;
        raft->load_requested = true; /* the next tick asks where the log begins now */
        return;
    }
    struct span rest = fetched->entries, record;
    while (raft->load_next <= raft->load_upto && entry_next(&rest, &record)) {
        if (entry_index_of(record) != raft->load_next || !entry_is_intact(record) ||
            entry_term_of(record) < raft_log_last_term(&raft->log))
            return; /* requested again by the next tick */
        raft_log_skip(&raft->log, record);
        raft->load_next++;
    }
    if (raft->load_next > raft->load_upto)
        finish_load(raft);
    else if (fetched->entries.size > 0)
        request_page(raft);
}

void load_on_storage_lost(struct raft *raft, const struct raft_input *in)
{
    if (raft->role == ROLE_FOLLOWER)
        raft->known_commit = core_replica_commit(raft);
    core_step_down(raft);
    core_set_leader(raft, RAFT_NOBODY);
    raft->role = ROLE_LOADING;
    raft->disk = DISK_ENOUGH;
    raft->load_requested = false;
    raft->load_next = 0;
    raft->store_count = 0;
    raft->ballot_dirty = false;
    raft->balloted = raft->ballot_ticket;
    raft->commit_emitted = 0;
    raft->verified = 0;
    raft->ack_pending = raft->nack_pending = raft->noted.pending = raft->note_is_new = false;
    for (uint32_t i = 0; i < raft->peers.count; i++)
        raft->peers.at[i].vote.pending = false;
    bytes_clear(&raft->forward);
}
