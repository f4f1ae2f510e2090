/* table_requests.c - replies to the requests that list a replicated table. */
#include "api/internal.h"

#include <assert.h>

/* ---- tables of which the api has a copy ------------------------------------------------------ */

#define MEMBER(NAME, name, flag) {&name##_table, offsetof(struct node_state, name)},
static const struct table_member copies[] = {MARK_TABLES(MEMBER) FEED_TABLES(MEMBER)};

static void fill_listing(const struct node_state *state, const struct table_listing *listing,
                         struct span rows, struct message *reply)
{
    char *fields = (char *)reply;
    reply->type = listing->reply;
    *(struct span *)(fields + listing->rows) = rows;
    *(uint64_t *)(fields + listing->born) = state->ts;
    if (listing->first_id != 0)
        *(uint64_t *)(fields + listing->first_id) = state->first_id;
}

/* A reply can contain several tables: that to `clients` also has the revocations. */
void tables_list(struct api *api, const struct frontend_route *route, const struct message *message)
{
    struct message reply = {.type = MESSAGE_NONE};
    struct bytes rows[COUNT_OF(copies)] = {0};
    struct refusal refusal = request_readable(&api->state);
    if (refusal.err != ERR_NONE) {
        reply_error(api, route, message->request, refusal.err, refusal.detail);
        return;
    }
    for (size_t i = 0; i < COUNT_OF(copies); i++) {
        const struct table_def *def = copies[i].def;
        if (def->listing.request != message->type)
            continue;
        table_encode(def, (const char *)&api->state + copies[i].offset, &rows[i]);
        fill_listing(&api->state, &def->listing, bytes_span(&rows[i]), &reply);
    }
    assert(reply.type != MESSAGE_NONE);
    reply_send(api, route, message->request, &reply);
    for (size_t i = 0; i < COUNT_OF(copies); i++)
        bytes_close(&rows[i]);
}

/* ---- consumers ------------------------------------------------------------------------------- */

/* Storage has the places of named consumers: they change too often to be sent here each time. */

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
    enum err err = table_load(&consumers_table, table, message->consumers_read.consumers);
    if (err == ERR_NONE) {
        if (pending->query.keys.prefix.size > 0)
            keep_only(table, pending->query.keys.prefix);
        answer(api, pending, table);
        pending_reads_remove(&api->pending_reads, pending);
    }
    bytes_free(table);
    return err;
}
