/* consumer_places.c - the places of named consumers. Storage has them: they change too often to be
 * sent here each time. */
#include "api/internal.h"
#include "protocol/tables/consumers.h"

/* The name of a client that is no operator; empty: it may see all. */
static struct span owner_of(struct api *api, const struct frontend_route *route)
{
    const uint8_t *key = frontend_peer_key(&api->frontend, route);
    const struct client *client = key != NULL ? clients_of_key(&api->state.clients, key) : NULL;
    const struct certificate *limits = requesters_limits(api, route);
    if (limits != NULL && !limits->read.all)
        return limits->name;
    return client == NULL || client->is_operator ? (struct span){0} : client_name(client);
}

void consumers_request(struct api *api, const struct frontend_route *route,
                       const struct message *message)
{
    struct read_query query;
    struct refusal refusal = request_consumers(&api->state, &message->consumers, &query);
    query.keys.prefix = message->consumers.name; /* the pending read keeps a copy of it */
    if (refusal.err != ERR_NONE)
        reply_error(api, route, message->request, refusal.err, refusal.detail);
    else
        reads_begin(api, route, message->request, MESSAGE_CONSUMERS, &query);
}

static void keep_only(struct consumers *table, struct span name)
{
    uint64_t kept = 0;
    for (uint64_t slot = 0; slot < table->count; slot++) {
        const char *text = table->at[slot].name;
        if (span_equal(SPAN(text, strnlen(text, CONSUMER_NAME_MAX)), name))
            table->at[kept++] = table->at[slot];
    }
    table->count = kept;
}

static void answer(struct api *api, const struct pending_read *pending,
                   const struct consumers *table)
{
    SCOPED(bytes) rows = {0};
    struct message reply = {.type = MESSAGE_CONSUMERS_ARE};
    consumers_encode(table, owner_of(api, &pending->route), &rows);
    reply.consumers_are = (struct message_consumers_are){
        .consumers = bytes_span(&rows),
        .first_id = api->state.first_id,
        .last_id = api->state.last_id,
        .born = api->state.ts,
    };
    reply_send(api, &pending->route, pending->request, &reply);
}

enum err consumers_on_read(void *owner, uint32_t neighbour, const struct message *message)
{
    struct api *api = owner;
    struct pending_read *pending =
        pending_reads_find(&api->pending_reads, message->consumers_read.ticket);
    if (pending == NULL || pending->verb != MESSAGE_CONSUMERS)
        return ERR_NONE;
    struct consumers *table = bytes_zeroed(1, sizeof *table);
    enum err err = consumers_load(message->consumers_read.consumers, table);
    if (err == ERR_NONE) {
        if (pending->query.keys.prefix.size > 0)
            keep_only(table, pending->query.keys.prefix);
        answer(api, pending, table);
        pending_reads_remove(&api->pending_reads, pending);
    }
    bytes_free(table);
    return err;
}
