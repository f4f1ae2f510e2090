/* hello.c - replies to hello.
 *
 * A client asks once per connection which cluster and history it has reached. An api process that
 * has just started knows neither, and an empty reply would leave the client unable to build cursors
 * or to detect that the cluster was restored from a backup. So early requests wait for storage and
 * consensus, but not for long: an operator must be able to reach a node on which these processes do
 * not start. */
#include "api/hello.h"

#include "api/clients/clients.h"
#include "api/listeners.h"

enum { HELLO_WAIT_MS = 1500 }; /* measured from the start of the api process */

static bool must_wait(const struct api *api)
{
    const struct node_state *state = &api->state;
    bool knows = state->storage_up && state->consensus_up && node_state_knows_history(state);
    return !knows && api->base.loop.now_ms < api->hellos.until_ms;
}

static void reply(struct api *api, const struct frontend_route *route, uint64_t request)
{
    struct message message;
    answer_hello(&api->state, listeners_stream_endpoint(api, route), &api->texts, &message);
    /* A retired node (one left behind by force-new-cluster) reports its history id in `retired`. If
     * the id were in `history`, a client would mistake it for the cluster's current history. */
    if (api->state.is_retired) {
        message.hello_is.retired = message.hello_is.history;
        message.hello_is.history = (struct span){0};
    }
    message.hello_is.now = log_time_now(api);
    requesters_fill_hello(api, route, &message.hello_is);
    /* A retired node sends no member endpoints, because the client would replace its own list of
     * members with the retired node's list. */
    if (api->state.is_retired)
        message.hello_is.endpoints.count = message.hello_is.long_endpoints.count = 0;
    reply_send(api, route, request, &message);
}

void hello_open(struct api *api)
{
    api->hellos.until_ms = api->base.loop.now_ms + HELLO_WAIT_MS;
}

void hello_request(struct api *api, const struct frontend_route *route,
                   const struct message *message)
{
    struct early_hellos *hellos = &api->hellos;
    limits_on_hello(api, route);
    if (must_wait(api) && hellos->count < EARLY_HELLOS_MAX)
        hellos->at[hellos->count++] = (struct early_hello){*route, message->request};
    else
        reply(api, route, message->request);
}

void hello_reply_to_early(struct api *api)
{
    struct early_hellos *hellos = &api->hellos;
    if (hellos->count == 0 || must_wait(api))
        return;
    for (uint32_t i = 0; i < hellos->count; i++)
        reply(api, &hellos->at[i].route, hellos->at[i].request);
    hellos->count = 0;
}

void hello_say_goodbye(struct api *api)
{
    for (uint32_t i = 0; i < api->pending_reads.high; i++) {
        const struct pending_read *pending = api->pending_reads.slots[i];
        if (pending != NULL && frontend_is_background(&api->frontend, &pending->route))
            reply(api, &pending->route, 0);
    }
}
