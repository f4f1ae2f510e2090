/* outcome_requests.c - looks up the outcome of a write by its txid, on any node.
 *
 * The lookup is linearizable: a majority confirms the commit index first, and this node applies the
 * log up to that index. If the txid is not found, the write has therefore not been committed so
 * far. It may still commit later, unless the client asks to abort it. */
#include "api/write/write.h"

#include "api/clients/clients.h"

/* Starts the lookup and returns its pending read, or NULL if an error was sent to the client. */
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
    pending->deadline_ms =
        api->base.loop.now_ms + PENDING_READS_BARRIER_MS + 2 * api->barrier.took_ms;
    return pending;
}

/* Starts an outcome lookup for a rejected put. If an earlier attempt with the same txid is in the
 * log, the client gets that attempt's outcome; otherwise it gets `err`. */
void outcomes_look_up_refused(struct api *api, const struct write_waiter *waiter,
                              const struct entry *entry, enum err err, struct span detail)
{
    struct pending_read *pending = begin(api, &waiter->route, waiter->request, entry);
    if (pending == NULL)
        return;
    pending->refused = err;
    pending->outcome.body_hash = waiter->body_hash;
    bytes_append_string(&pending->texts, detail);
}

/* Replies to a rejected put with the outcome of an earlier attempt with the same txid, or with the
 * rejection if there is no such outcome. An earlier attempt may have been committed before the
 * rejecting validator was configured. */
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
    struct pending_read *pending = pending_reads_find_query(&api->pending_reads, are->ticket);
    struct span rest = are->effects;
    struct effect effect;
    if (pending == NULL || pending->verb != MESSAGE_OUTCOME)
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
        reply_error(api, &route, request, ERR_OPEN, "the write is not in the log yet");
}

enum err outcomes_on_reply(void *owner, uint32_t neighbour, const struct message *message)
{
    if (message->outcomes_are.ticket == 0)
        return writes_on_outcomes(owner, neighbour, message);
    on_reply(owner, &message->outcomes_are);
    return ERR_NONE;
}
