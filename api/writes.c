/* writes.c - a put from the request to the reply.
 *
 * The entry is proposed to consensus, again after every change of leader, and the reply is sent
 * when storage has applied it. The txid makes sure that it takes effect once. */
#include "api/internal.h"

#include "common/clock.h"
#include "common/log.h"
#include "protocol/log/inheritance.h"
#include "protocol/log/limit_text.h"
#include "protocol/tables/consumers.h"

#include <stdio.h>

enum { PROPOSE_BYTES_MAX = 1 << 20 };

static struct pending_writes *table_of(struct api *api, const struct pending_write *write)
{
    enum entry_kind kind = entry_kind_of(bytes_span(&write->record));
    return kind == ENTRY_ABORT       ? &api->pending_aborts
           : kind == ENTRY_REJECTION ? &api->pending_rejections
                                     : &api->pending_writes;
}

/* Refuses the write for all who wait for it. */
static void refuse_all(struct api *api, struct pending_write *write, enum err err,
                       const char *detail)
{
    if (err == ERR_ABORTED)
        detail = "the write was not done by its deadline";
    for (uint32_t i = 0; i < write->waiter_count; i++)
        reply_error(api, &write->waiters[i].route, write->waiters[i].request, err, detail);
    write_queues_finish(&api->write_queues, write, err);
    pending_writes_remove(table_of(api, write), write);
}

/* ---- proposals ------------------------------------------------------------------------------- */

static void send_proposals(struct api *api)
{
    struct message message = {.type = MESSAGE_PROPOSE};
    message.propose.records = bytes_span(&api->proposals);
    enum err err = link_send(&api->consensus, 0, &message);
    if (err != ERR_NONE) /* they are proposed again when consensus is back */
        log_warn("propose_failed", kv_err(err));
    bytes_clear(&api->proposals);
}

/* The reply to `ack` = `sent`: there is no id yet. */
static void answer_sent(struct api *api, struct pending_write *write)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < write->waiter_count; i++) {
        const struct write_waiter *waiter = &write->waiters[i];
        struct message reply = {.type = MESSAGE_PUT_DONE,
                                .put_done = {.born = api->state.ts, .ack = SPAN("sent", 4)}};
        if (waiter->until_sent)
            reply_send(api, &waiter->route, waiter->request, &reply);
        else
            write->waiters[kept++] = *waiter;
    }
    write->waiter_count = kept;
    write->until_sent = false;
}

void writes_propose(struct api *api, struct pending_write *write)
{
    bool is_rewritten = write->queued != NULL && write->queued->proposal.size > 0;
    struct span record = bytes_span(is_rewritten ? &write->queued->proposal : &write->record);
    if (api->proposals.size > 0 && api->proposals.size + record.size > PROPOSE_BYTES_MAX)
        send_proposals(api);
    bytes_append_span(&api->proposals, record);
    write->copies++;
    if (write->until_sent)
        answer_sent(api, write);
}

bool writes_may_propose(const struct api *api)
{
    return api->state.consensus_up && api->state.leader != 0;
}

void writes_flush(struct api *api)
{
    if (api->proposals.size > 0)
        send_proposals(api);
}

/* ---- quotas ---------------------------------------------------------------------------------- */

/* With a secret key: nobody can make another put with the same fingerprint. */
static uint64_t fingerprint_of(const struct api *api, const struct entry *entry)
{
    return hash_keyed(api->fingerprint_key, SPAN(entry->txid, TXID_SIZE)) ^
           hash_keyed(api->fingerprint_key, entry->body) ^ entry->scope;
}

/* False: over a limit. A retry is not counted again: neither while the first request waits, nor
 * when it comes because the reply was lost. */
static bool admit(struct api *api, const struct entry *entry, bool again, bool *counted,
                  uint64_t *wait_ms)
{
    *counted = false;
    if (!entry_is_write(entry->kind) || (!api->quota.bounded && api->quota.guest == NULL) ||
        pending_writes_find(&api->pending_writes, entry->txid, entry->scope) != NULL)
        return true;
    uint64_t fingerprint = fingerprint_of(api, entry);
    if (quota_is_resend(&api->quota, fingerprint))
        return true;
    *counted = quota_admit(&api->quota, entry, again, api->base.loop.now_ms, wait_ms);
    if (*counted)
        quota_remember(&api->quota, fingerprint);
    return *counted;
}

static void refund(struct api *api, const struct entry *entry)
{
    struct quota_guest guest;
    bool is_guest = (entry->flags & ENTRY_CERTIFIED) != 0 &&
                    requesters_writer_rates(api, entry->writer, &guest);
    quota_is_resend(&api->quota, fingerprint_of(api, entry)); /* forgets it */
    api->quota.guest = is_guest ? &guest : NULL;
    quota_refund(&api->quota, entry);
    api->quota.guest = NULL;
}

/* For a write that has certainly not been done. */
static void refund_write(struct api *api, const struct pending_write *write)
{
    struct entry entry;
    if (write->counted && entry_decode(bytes_span(&write->record), &entry) == ERR_NONE)
        refund(api, &entry);
    if (write->queued != NULL && write->queued->inherited.size > 0)
        quota_refund(&api->quota, &(struct entry){.body = bytes_span(&write->queued->inherited)});
}

/* ---- requests -------------------------------------------------------------------------------- */

/* `write` is NULL if the write was already pending: then there is nothing to propose. */
static enum err add_waiter(struct api *api, const struct entry *entry,
                           const struct write_waiter *waiter, bool counted,
                           struct pending_write **write)
{
    const struct pending_write *same =
        pending_writes_find(&api->pending_writes, entry->txid, entry->scope);
    if (same != NULL && same->body_hash != waiter->body_hash)
        return ERR_BUSY; /* it would get the other body's error; its retry gets its own */
    enum err err =
        pending_writes_add(&api->pending_writes, entry, waiter, api->base.loop.now_ms, write);
    if (err != ERR_NONE && counted)
        refund(api, entry);
    if (err == ERR_NONE && *write != NULL) {
        (*write)->counted = counted;
        (*write)->body_hash = waiter->body_hash;
        limits_count_write(api, &waiter->route, *write);
    }
    return err;
}

static void reply_refused(struct api *api, const struct frontend_route *route,
                          const struct message *message, const struct refusal *refusal)
{
    char text[LIMIT_TEXT_MAX];
    struct change_limits limits = settings_limits(&api->state.settings);
    bool has_text = refusal->err == ERR_LIMIT && limit_text(message->put.body, &limits, text);
    api->counters.puts_refused++;
    reply_error(api, route, message->request, refusal->err, has_text ? text : refusal->detail);
}

/* A deadline that has passed already is no error: the leader ends the write. */
static struct refusal check_deadline(const struct api *api, const struct entry *entry)
{
    static const uint64_t MOST_NS = 70 * UINT64_C(1000000000);
    bool too_far = entry->deadline != 0 && entry->deadline > log_time_now(api) + MOST_NS;
    return too_far ? (struct refusal){ERR_LIMIT, "deadline: at most 70 s after `now` of hello"}
                   : (struct refusal){ERR_NONE, NULL};
}

static void set_deadline(struct api *api, struct pending_write *write, uint64_t deadline)
{
    uint64_t now = log_time_now(api), left_ms = deadline > now ? (deadline - now) / 1000000 : 0;
    pending_writes_set_deadline(&api->pending_writes, write, api->base.loop.now_ms + left_ms);
}

/* The same write waits already, and may be on its way. */
static void join(struct api *api, const struct entry *entry, const struct write_waiter *waiter)
{
    struct pending_write *write =
        pending_writes_find(&api->pending_writes, entry->txid, entry->scope);
    if (write->queued != NULL)
        write_queues_share(&api->write_queues, write->queued->queue, waiter->route.conn);
    if (waiter->until_sent && write->copies > 0)
        answer_sent(api, write);
}

/* Queues a new write for deletions.c if it deletes a key without tags, or if its connection has
 * such a write pending. A node that is catching up may not have applied the feature level yet. */
static bool enqueue(struct api *api, uint64_t connection, struct pending_write *write,
                    const struct entry *entry, bool is_retry)
{
    struct write_queues *queues = &api->write_queues;
    struct write_queue *queue = queues->count > 0 ? write_queues_find(queues, connection) : NULL;
    bool may_inherit =
        api->state.settings.feature_level >= SETTINGS_LEVEL_INHERITANCE || !api->state.synced;
    bool inherits = entry->kind == ENTRY_DATA && may_inherit && inheritance_is_needed(entry->body);
    if (queue == NULL && !inherits)
        return false;
    if (queue == NULL)
        queue = write_queues_add(queues, connection, &api->pending_writes, write);
    write_queues_append(queues, queue, write, inherits);
    write->queued->is_retry = is_retry;
    return true;
}

static struct refusal check_changes(struct api *api, const struct frontend_route *route,
                                    const struct entry *entry)
{
    const struct certificate *limits = requesters_limits(api, route);
    if (limits == NULL || entry->kind != ENTRY_DATA)
        return (struct refusal){ERR_NONE, NULL};
    return auth_check_changes(limits, entry->body, api->state.settings.feature_level,
                              api->auth_detail);
}

/* Identifies the connection among those of all nodes, so that the leader keeps its puts in order.
 */
static uint64_t sender_of(const struct api *api, const struct frontend_route *route)
{
    return hash_keyed(api->fingerprint_key, SPAN(&route->conn, sizeof route->conn));
}

void writes_put(struct api *api, const struct frontend_route *route, const struct message *message)
{
    struct entry entry;
    struct pending_write *write;
    struct quota_guest guest;
    struct write_waiter waiter = {.route = *route,
                                  .request = message->request,
                                  .until_all = span_is(message->put.ack, "all"),
                                  .until_sent = span_is(message->put.ack, "sent"),
                                  .settles = message->put.settle};
    api->counters.puts++;
    struct refusal refusal = request_put(&api->state, &message->put, &entry);
    bool counted;
    uint64_t wait_ms;
    const uint8_t *key = frontend_peer_key(&api->frontend, route);
    if (refusal.err == ERR_NONE)
        refusal = check_changes(api, route, &entry);
    if (refusal.err == ERR_NONE && entry.deadline != 0)
        refusal = check_deadline(api, &entry);
    if (refusal.err == ERR_NONE) {
        auth_set_writer(&api->state, key, &entry);
        entry.scope = auth_scope(&api->state, requesters_limits(api, route));
        if (!limits_check_put(api, route, message, &entry))
            return;
        entry.index = message->put.unordered ? 0 : sender_of(api, route);
        waiter.body_hash = change_body_hash(entry.body, api->state.settings.feature_level >= 2);
        api->quota.guest = requesters_rates(api, route, &guest) ? &guest : NULL;
        bool admitted = admit(api, &entry, message->put.attempt > 1, &counted, &wait_ms);
        api->quota.guest = NULL;
        if (!admitted) {
            api->counters.puts_over_quota++;
            reply_over_quota(api, route, message->request, wait_ms);
            return;
        }
        refusal.err = add_waiter(api, &entry, &waiter, counted, &write);
    }
    if (refusal.err != ERR_NONE) {
        reply_refused(api, route, message, &refusal);
        return;
    }
    if (write != NULL && entry.deadline != 0)
        set_deadline(api, write, entry.deadline);
    if (write == NULL)
        join(api, &entry, &waiter);
    else if (!enqueue(api, route->conn, write, &entry, message->put.attempt > 1) &&
             writes_may_propose(api))
        writes_propose(api, write);
}

/* Proposes an ABORT entry. The client gets the outcome of its txid. */
static void writes_abort(struct api *api, const struct frontend_route *route, uint64_t request,
                         const struct entry *entry)
{
    struct pending_write *write;
    const struct write_waiter waiter = {.route = *route, .request = request};
    if (!limits_check_write(api, route, request, &api->pending_aborts, entry))
        return;
    enum err err =
        pending_writes_add(&api->pending_aborts, entry, &waiter, api->base.loop.now_ms, &write);
    if (write != NULL)
        limits_count_write(api, route, write);
    if (err != ERR_NONE)
        reply_error(api, route, request, err, NULL);
    else if (write != NULL && writes_may_propose(api))
        writes_propose(api, write);
}

static void propose_all(struct api *api, const struct pending_writes *writes)
{
    for (struct pending_write *at = writes->oldest; at != NULL; at = at->newer) {
        if (at->deadline_ms != 0 && api->base.loop.now_ms >= at->deadline_ms)
            continue;
        if (at->queued != NULL && !at->queued->in_flight)
            continue;
        api->counters.proposed_again += at->copies > 0;
        writes_propose(api, at);
    }
}

void writes_propose_again(struct api *api)
{
    if (!writes_may_propose(api))
        return;
    propose_all(api, &api->pending_writes);
    propose_all(api, &api->pending_aborts);
    propose_all(api, &api->pending_rejections);
    write_queues_set_all_ready(&api->write_queues);
}

/* For a write that has certainly not been done: all who wait for it get this error. */
static void writes_refuse(struct api *api, struct pending_write *write, enum err err,
                          const char *detail)
{
    refund_write(api, write);
    api->counters.puts_refused += write->waiter_count;
    refuse_all(api, write, err, detail);
}

void writes_refuse_over_quota(struct api *api, struct pending_write *write, uint64_t wait_ms)
{
    api->counters.puts_over_quota += write->waiter_count;
    for (uint32_t i = 0; i < write->waiter_count; i++)
        reply_over_quota(api, &write->waiters[i].route, write->waiters[i].request, wait_ms);
    write->waiter_count = 0;
    writes_refuse(api, write, ERR_QUOTA, NULL);
}

/* A write that was proposed may still be done: its outcome is open (G7). `err` is for one that was
 * not. */
void writes_give_up(struct api *api, struct pending_write *write, enum err err, const char *detail)
{
    bool open = write->copies > 0;
    api->counters.puts_open += open;
    if (!open)
        refund_write(api, write);
    refuse_all(api, write, open ? ERR_OPEN : err, detail);
}

/* A node with a full disk does not lead. If that is why there is no leader, the reply says so. */
void writes_expire(struct api *api)
{
    struct pending_write *write;
    enum err err = api->state.disk_full ? ERR_NOSPACE : ERR_NO_LEADER;
    while ((write = pending_writes_expired(&api->pending_writes, api->base.loop.now_ms)) != NULL ||
           (write = pending_writes_expired(&api->pending_aborts, api->base.loop.now_ms)) != NULL ||
           (write = pending_writes_expired(&api->pending_rejections, api->base.loop.now_ms)) !=
               NULL) {
        bool was_held = write->queued != NULL && writes_may_propose(api);
        writes_give_up(api, write,
                       write->deadline_ms != 0 ? ERR_ABORTED
                       : was_held              ? ERR_BUSY
                                               : err,
                       NULL);
    }
}

/* The entries with their outcomes will not reach this node any more. Another node knows them: a
 * retry there with the same txid gets the reply. */
void writes_on_removed(struct api *api)
{
    while (api->pending_writes.oldest != NULL)
        writes_give_up(api, api->pending_writes.oldest, ERR_NO_LEADER, REQUEST_REMOVED);
    while (api->pending_aborts.oldest != NULL)
        writes_give_up(api, api->pending_aborts.oldest, ERR_NO_LEADER, REQUEST_REMOVED);
    while (api->pending_rejections.oldest != NULL)
        writes_give_up(api, api->pending_rejections.oldest, ERR_NO_LEADER, REQUEST_REMOVED);
}

/* ---- replies --------------------------------------------------------------------------------- */

/* Replies to puts once storage has reported what became of them. */

enum { TXIDS_PER_REQUEST = 4096 };

static void request_outcomes(struct api *api, const struct pending_writes *writes)
{
    SCOPED(bytes) txids = {0};
    SCOPED(bytes) scopes = {0};
    struct message message = {.type = MESSAGE_OUTCOMES};
    for (struct pending_write *at = writes->oldest; at != NULL; at = at->newer) {
        bytes_append(&txids, at->txid, TXID_SIZE);
        bytes_append(&scopes, &at->scope, sizeof at->scope);
        if (at->newer != NULL && txids.size < TXIDS_PER_REQUEST * TXID_SIZE)
            continue;
        message.outcomes.txids = bytes_span(&txids);
        message.outcomes.scopes = bytes_span(&scopes);
        link_notify(&api->apply_thread, 0, &message);
        bytes_clear(&txids);
        bytes_clear(&scopes);
    }
}

void writes_request_outcomes(struct api *api)
{
    request_outcomes(api, &api->pending_writes);
    request_outcomes(api, &api->pending_aborts);
    write_queues_restart(&api->write_queues, &api->pending_writes);
}

/* Hash of the last change. NULL: the write was applied earlier, and outcomes are kept without. */
static const uint8_t *last_hash(const struct effect *effect)
{
    struct span links = effect->links;
    struct effect_link link;
    const uint8_t *hash = NULL;
    while (effect_link_next(&links, &link))
        hash = link.hash;
    return hash;
}

static void request_hash(struct api *api, const struct frontend_route *route, uint64_t request,
                         enum message_type verb, const struct effect *effect)
{
    struct pending_read *pending;
    struct read_query query = {.read = {.since = effect->last_id - 1, .limit = 1, .exact = true}};
    query.read.bytes = REQUEST_BYTES_MAX;
    if (pending_reads_add(&api->pending_reads, route, request, verb, &query, &pending) !=
        ERR_NONE) {
        reply_error(api, route, request, ERR_OPEN, NULL);
        return;
    }
    pending->hold = limits_hold(api, route, LIMIT_PENDING_WRITES);
    pending->outcome = *effect;
    pending->outcome.links = pending->outcome.body = (struct span){0};
    reads_query_storage(api, pending);
}

/* E_TXID_REUSED is the outcome of a single request, the one with this body. */
static bool applies_to(const struct write_waiter *waiter, const struct effect *effect)
{
    return effect->err != ERR_TXID_REUSED || effect->body_hash == waiter->body_hash;
}

/* A write of settings, holders, rules or clients makes no change: the reply has the head of this
 * node. */
static void answer_without_change(struct api *api, const struct write_waiter *waiter,
                                  const struct effect *effect)
{
    struct message reply;
    struct effect at_head = *effect;
    at_head.last_id = api->state.last_id;
    answer_put(&api->state, &at_head, api->state.hash, &api->texts, &reply);
    reply_send(api, &waiter->route, waiter->request, &reply);
}

static const char *explain(const struct pending_write *write, enum err err)
{
    const struct table_def *def = table_of_kind(entry_kind_of(bytes_span(&write->record)));
    return def != NULL ? table_explain(def, err) : NULL;
}

static void answer_waiter(struct api *api, const struct pending_write *write,
                          const struct write_waiter *waiter, const struct effect *effect)
{
    struct message reply;
    const uint8_t *hash = last_hash(effect);
    bool is_for_any_body = effect->err == ERR_ABORTED || effect->err == ERR_OUTCOME_EXPIRED;
    if (!is_for_any_body && effect->body_hash != waiter->body_hash) {
        api->counters.puts_refused++;
        reply_error(api, &waiter->route, waiter->request, ERR_TXID_REUSED, NULL);
    } else if (effect->err != ERR_NONE) {
        api->counters.puts_refused++;
        answer_refused(&api->state, effect, explain(write, effect->err), &reply);
        reply_send(api, &waiter->route, waiter->request, &reply);
    } else if (effect->change_count == 0) {
        answer_without_change(api, waiter, effect);
    } else if (hash == NULL) {
        request_hash(api, &waiter->route, waiter->request, MESSAGE_PUT, effect);
    } else {
        api->counters.puts_done++;
        if (waiter->until_all && ack_all_add(api, waiter, effect, hash))
            return;
        answer_put(&api->state, effect, hash, &api->texts, &reply);
        reply_send(api, &waiter->route, waiter->request, &reply);
    }
}

/* Replies to OUTCOME with what became of the write. */
static void writes_answer_outcome(struct api *api, const struct frontend_route *route,
                                  uint64_t request, const struct effect *effect)
{
    struct message reply;
    if (effect->err == ERR_NONE && effect->change_count > 0) {
        request_hash(api, route, request, MESSAGE_OUTCOME, effect);
        return;
    }
    if (effect->err != ERR_NONE) {
        answer_refused(&api->state, effect, NULL, &reply);
    } else { /* settings, holders, rules and clients make no change */
        struct effect at_head = *effect;
        at_head.last_id = api->state.last_id;
        answer_put(&api->state, &at_head, api->state.hash, &api->texts, &reply);
        answer_outcome(&reply);
    }
    reply_send(api, route, request, &reply);
}

/* Replies to a put with this body whose txid has an outcome already. */
static void writes_answer_put(struct api *api, const struct frontend_route *route, uint64_t request,
                              uint64_t body_hash, const struct effect *effect)
{
    struct message reply;
    if (effect->err != ERR_ABORTED && effect->body_hash != body_hash) {
        reply_error(api, route, request, ERR_TXID_REUSED, NULL);
        return;
    }
    if (effect->err == ERR_NONE) {
        request_hash(api, route, request, MESSAGE_PUT, effect);
        return;
    }
    answer_refused(&api->state, effect, NULL, &reply);
    reply_send(api, route, request, &reply);
}

/* The abort or the put came first in the log: its outcome is that of both. */
static void answer_abort(struct api *api, const struct effect *effect)
{
    struct pending_write *abort =
        pending_writes_find(&api->pending_aborts, effect->txid, effect->scope);
    if (abort == NULL || effect->err == ERR_TXID_REUSED)
        return;
    for (uint32_t i = 0; i < abort->waiter_count; i++)
        writes_answer_outcome(api, &abort->waiters[i].route, abort->waiters[i].request, effect);
    pending_writes_remove(&api->pending_aborts, abort);
}

/* Only its own entry ends a pending rejection: copies may have been sent after another one. If
 * apply did not keep it, the reply is about this attempt alone. */
static void answer_rejection(struct api *api, const struct effect *effect)
{
    struct pending_write *rejection =
        pending_writes_find(&api->pending_rejections, effect->txid, effect->scope);
    struct entry entry;
    struct message reply;
    if (rejection == NULL || effect->err == ERR_TXID_REUSED ||
        entry_decode(bytes_span(&rejection->record), &entry) != ERR_NONE)
        return;
    bool has_outcome = effect->err != ERR_REJECTED && effect->err != ERR_OUTCOME_EXPIRED;
    if (!has_outcome && effect->body_hash != change_body_hash(entry.body, true))
        return;
    for (uint32_t i = 0; i < rejection->waiter_count; i++) {
        const struct write_waiter *waiter = &rejection->waiters[i];
        if (has_outcome) {
            writes_answer_put(api, &waiter->route, waiter->request, waiter->body_hash, effect);
            continue;
        }
        answer_failed(&api->state, ERR_REJECTED, (const char *)rejection->reason.data, &reply);
        if (effect->err == ERR_REJECTED)
            reply.failed.outcome = SPAN_TEXT("final");
        reply_send(api, &waiter->route, waiter->request, &reply);
    }
    pending_writes_remove(&api->pending_rejections, rejection);
}

/* A rejection in the log has ended the copies of this put, unless the put is newer. */
static void answer_ended(struct api *api, const struct effect *effect)
{
    struct pending_write *write =
        pending_writes_find(&api->pending_writes, effect->txid, effect->scope);
    struct entry entry;
    struct message reply;
    if (write == NULL || entry_decode(bytes_span(&write->record), &entry) != ERR_NONE ||
        entry.born >= effect->ts)
        return;
    limits_count_failure(api, write);
    const char *detail = write->reason.size > 0
                             ? (const char *)write->reason.data
                             : "a validator rejected another attempt of this write, which ended "
                               "this attempt too; send the write again";
    for (uint32_t i = 0; i < write->waiter_count; i++) {
        answer_failed(&api->state, ERR_REJECTED, detail, &reply);
        reply.failed.rejected_at = effect->ts;
        if (write->waiters[i].settles)
            reply.failed.outcome = SPAN_TEXT("final");
        reply_send(api, &write->waiters[i].route, write->waiters[i].request, &reply);
    }
    write->waiter_count = 0;
    refuse_all(api, write, ERR_REJECTED, NULL);
}

void writes_on_effect(struct api *api, const struct effect *effect)
{
    if (effect->err == EFFECT_STALE) {
        struct pending_write *stale =
            pending_writes_find(&api->pending_writes, effect->txid, effect->scope);
        if (stale == NULL)
            return;
        limits_count_failure(api, stale);
        write_queues_set_stale(&api->write_queues, stale, effect->first_id);
        return;
    }
    if (api->pending_rejections.count > 0)
        answer_rejection(api, effect);
    if (effect->err == ERR_REJECTED) {
        answer_ended(api, effect);
        return;
    }
    if (api->pending_aborts.count > 0)
        answer_abort(api, effect);
    struct pending_write *write =
        pending_writes_find(&api->pending_writes, effect->txid, effect->scope);
    if (write == NULL)
        return;
    if (effect->err != ERR_NONE || effect->links.size == 0) /* a duplicate has no links */
        limits_count_failure(api, write);
    uint32_t kept = 0;
    for (uint32_t i = 0; i < write->waiter_count; i++) {
        if (applies_to(&write->waiters[i], effect))
            answer_waiter(api, write, &write->waiters[i], effect);
        else
            write->waiters[kept++] = write->waiters[i];
    }
    write->waiter_count = kept;
    if (kept > 0)
        return;
    write_queues_finish(&api->write_queues, write, ERR_NONE);
    pending_writes_remove(&api->pending_writes, write);
}

enum err writes_on_outcomes(void *owner, uint32_t neighbour, const struct message *message)
{
    struct effect effect;
    struct span rest = message->outcomes_are.effects;
    while (effect_next(&rest, &effect))
        writes_on_effect(owner, &effect);
    return rest.size == 0 ? ERR_NONE : ERR_BAD_MESSAGE;
}

void writes_on_page(struct api *api, struct pending_read *pending, const struct message_page *page)
{
    struct message reply;
    static const uint8_t zeros[HASH_SIZE];
    /* The change may have been cut since. Its outcome is still known, its hash is not. */
    const uint8_t *hash =
        page->next_hash.size == HASH_SIZE && page->error.size == 0 ? page->next_hash.data : zeros;
    api->counters.puts_done += pending->verb == MESSAGE_PUT;
    answer_put(&api->state, &pending->outcome, hash, &api->texts, &reply);
    if (pending->verb == MESSAGE_OUTCOME)
        answer_outcome(&reply);
    reply_send(api, &pending->route, pending->request, &reply);
    pending_reads_remove(&api->pending_reads, pending);
}

/* ---- outcomes -------------------------------------------------------------------------------- */

/* What became of a write, asked by its txid at any node.
 *
 * A majority confirms the commit index first, and everything up to there is applied here. So a txid
 * that is not found is not in the log; an abort makes sure that it never will be. */

/* Gives the read; NULL: the client got an error. */
static struct pending_read *begin(struct api *api, const struct frontend_route *route,
                                  uint64_t request, const struct entry *entry)
{
    const struct read_query query = {.linearizable = true};
    struct pending_read *pending = limits_add_read(api, route, request, MESSAGE_OUTCOME, &query);
    if (pending == NULL)
        return NULL;
    memcpy(pending->outcome.txid, entry->txid, TXID_SIZE);
    pending->outcome.scope = entry->scope;
    pending->born = entry->born;
    pending->needs_index = true;
    pending->state = PENDING_READ_BARRIER;
    pending->deadline_ms = api->base.loop.now_ms + PENDING_READS_BARRIER_MS;
    return pending;
}

/* Replies to a put with this error, unless an earlier copy of it is in the log. */
static void outcomes_look_up_refused(struct api *api, const struct write_waiter *waiter,
                                     const struct entry *entry, enum err err, struct span detail)
{
    struct pending_read *pending = begin(api, &waiter->route, waiter->request, entry);
    if (pending == NULL)
        return;
    pending->refused = err;
    pending->outcome.body_hash = waiter->body_hash;
    bytes_append_span(&pending->texts, detail);
    bytes_append(&pending->texts, "", 1);
}

/* An earlier copy may have been committed before there was this validator. */
static void answer_refused_put(struct api *api, const struct pending_read *pending,
                               const struct message_outcomes_are *are)
{
    struct span rest = are->effects;
    struct effect effect;
    if (!effect_next(&rest, &effect))
        reply_error(api, &pending->route, pending->request, pending->refused,
                    (const char *)pending->texts.data);
    else
        writes_answer_put(api, &pending->route, pending->request, pending->outcome.body_hash,
                          &effect);
}

void outcomes_request(struct api *api, const struct frontend_route *route,
                      const struct message *message)
{
    struct entry entry;
    struct refusal refusal = request_outcome(&api->state, &message->outcome, &entry);
    const uint8_t *key = frontend_peer_key(&api->frontend, route);
    if (refusal.err != ERR_NONE) {
        reply_error(api, route, message->request, refusal.err, refusal.detail);
        return;
    }
    auth_set_writer(&api->state, key, &entry);
    entry.scope = auth_scope(&api->state, requesters_limits(api, route));
    if (message->outcome.abort)
        writes_abort(api, route, message->request, &entry);
    else
        begin(api, route, message->request, &entry);
}

static void on_reply(struct api *api, const struct message_outcomes_are *are)
{
    struct pending_read *pending = pending_reads_find(&api->pending_reads, are->ticket);
    struct span rest = are->effects;
    struct effect effect;
    if (pending == NULL || pending->verb != MESSAGE_OUTCOME ||
        pending->state != PENDING_READ_STORAGE)
        return;
    if (pending->refused != ERR_NONE) {
        answer_refused_put(api, pending, are);
        pending_reads_remove(&api->pending_reads, pending);
        return;
    }
    const struct frontend_route route = pending->route;
    uint64_t request = pending->request, born = pending->born;
    pending_reads_remove(&api->pending_reads, pending);
    if (effect_next(&rest, &effect))
        writes_answer_outcome(api, &route, request, &effect);
    else if (born < api->state.outcome_floor)
        reply_error(api, &route, request, ERR_OUTCOME_EXPIRED, NULL);
    else
        reply_error(api, &route, request, ERR_OPEN, "the write is not in the log so far");
}

enum err outcomes_on_reply(void *owner, uint32_t neighbour, const struct message *message)
{
    if (message->outcomes_are.ticket == 0)
        return writes_on_outcomes(owner, neighbour, message);
    on_reply(owner, &message->outcomes_are);
    return ERR_NONE;
}

/* ---- writes that consensus rejected ---------------------------------------------------------- */

/* What consensus has refused: was that the only copy of the write? */

/* Returns the put, abort or rejection with this txid if exactly one copy of them all is in flight:
 * a refusal does not say which one it means. */
static struct pending_write *find_only_copy(struct api *api, const uint8_t *txid, uint64_t scope)
{
    struct pending_writes *tables[] = {&api->pending_writes, &api->pending_aborts,
                                       &api->pending_rejections};
    struct pending_write *only = NULL;
    uint32_t copies = 0;
    for (size_t i = 0; i < COUNT_OF(tables); i++) {
        struct pending_write *write = pending_writes_find(tables[i], txid, scope);
        if (write == NULL || write->copies == 0)
            continue;
        copies += write->copies;
        only = write;
    }
    return copies == 1 ? only : NULL;
}

void writes_refuse_unless_done(struct api *api, struct pending_write *write, enum err err,
                               struct span detail)
{
    struct entry entry;
    api->counters.puts_refused += write->waiter_count;
    if (entry_decode(bytes_span(&write->record), &entry) == ERR_NONE)
        for (uint32_t i = 0; i < write->waiter_count; i++)
            outcomes_look_up_refused(api, &write->waiters[i], &entry, err, detail);
    write->waiter_count = 0;
    writes_refuse(api, write, err, NULL);
}

static bool needs_settling(const struct api *api, const struct pending_write *write)
{
    bool settles = false;
    for (uint32_t i = 0; i < write->waiter_count; i++)
        settles = settles || write->waiters[i].settles;
    return settles && api->state.settings.feature_level >= SETTINGS_LEVEL_REJECTIONS;
}

/* Other copies of a rejected put may be in flight, through any node. So its clients wait for an
 * ENTRY_REJECTION: a copy that is in the log before it decides, and a later one has no effect. The
 * quota is not refunded, because this costs an entry. */
static void log_rejection(struct api *api, struct pending_write *write, struct span reason)
{
    const struct entry_rejection body = {.ticket = random_u64(), .put_hash = write->body_hash};
    uint64_t now_ms = api->base.loop.now_ms;
    struct pending_writes *rejections = &api->pending_rejections;
    struct pending_write *rejection = NULL, *added;
    struct entry entry;
    enum err err = entry_decode(bytes_span(&write->record), &entry);
    entry.kind = ENTRY_REJECTION;
    entry.body = SPAN(&body, sizeof body);
    entry.index = entry.deadline = entry.change_count = 0;
    if (pending_writes_find(rejections, write->txid, write->scope) != NULL)
        err = ERR_BUSY;
    while (err == ERR_NONE && write->waiter_count > 0) {
        err = pending_writes_add(rejections, &entry, &write->waiters[write->waiter_count - 1],
                                 now_ms, &added);
        write->waiter_count -= err == ERR_NONE;
        api->counters.puts_refused += err == ERR_NONE;
        rejection = added != NULL ? added : rejection;
    }
    if (rejection != NULL)
        limits_count_rejection(api, write, rejection);
    refuse_all(api, write, err != ERR_NONE ? err : ERR_REJECTED, NULL);
    if (rejection == NULL)
        return;
    bytes_append_span(&rejection->reason, reason);
    bytes_append(&rejection->reason, "", 1);
    if (writes_may_propose(api))
        writes_propose(api, rejection);
}

/* One of several copies was rejected. The put waits on, and answer_ended() may need the reason. */
static void keep_reason(struct pending_write *put, struct span reason)
{
    if (put == NULL || put->reason.size > 0)
        return;
    bytes_append_span(&put->reason, reason);
    bytes_append(&put->reason, "", 1);
}

/* Consensus refused one copy before it reached a log. If it was the only one, the write was not
 * done; another copy may still succeed. Without a leader the write waits for the next one. */
static void refuse_copy(struct api *api, const uint8_t *txid, uint64_t scope, enum err err,
                        struct span detail)
{
    char text[512 + 1];
    struct pending_write *write = find_only_copy(api, txid, scope);
    if (write == NULL && err == ERR_REJECTED)
        keep_reason(pending_writes_find(&api->pending_writes, txid, scope), detail);
    if (write == NULL)
        return;
    if (err == ERR_NO_LEADER) {
        write->copies = 0;
        return;
    }
    if (err == ERR_REJECTED && needs_settling(api, write)) {
        log_rejection(api, write, detail);
        return;
    }
    if (err == ERR_REJECTED) {
        writes_refuse_unless_done(api, write, err, detail);
        return;
    }
    if (err == ERR_ABORTED) /* the leader has appended an ABORT entry */
        limits_count_failure(api, write);
    snprintf(text, sizeof text, "%.*s", (int)detail.size, (const char *)detail.data);
    writes_refuse(api, write, err, detail.size > 0 ? text : NULL);
}

enum err writes_on_refused(void *owner, uint32_t neighbour, const struct message *message)
{
    struct span txids = message->refused.txids, name = message->refused.error;
    enum err err = err_by_name((const char *)name.data, name.size);
    for (size_t i = 0; i < txids.size / TXID_SIZE; i++)
        refuse_copy(owner, txids.data + i * TXID_SIZE, entry_scope_at(message->refused.scopes, i),
                    err, message->refused.detail);
    return ERR_NONE;
}
