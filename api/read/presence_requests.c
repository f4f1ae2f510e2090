/* presence_requests.c - records the heartbeats of named watchers, and lists them. */
#include "api/read/read.h"

#include "api/clients/clients.h"

static void hear(struct api *api, const struct frontend_route *route,
                 const struct message_heartbeat *heard)
{
    const struct certificate *limits = requesters_limits(api, route);
    const struct usage *usage = limits_usage(api, route);
    const struct presence_heartbeat heartbeat = {
        .name = heard->consumer,
        .prefix = heard->prefix,
        .process = heard->process,
        .sender = limits != NULL ? limits->name : consumers_owner(api, route),
        .limit = usage != NULL ? usage->limits.at[LIMIT_CONSUMERS] : CONSUMER_SET_MAX,
    };
    presence_hear(&api->presence, &heartbeat, api_now_ms(api));
}

void presence_requests_heartbeat(struct api *api, const struct frontend_route *route,
                                 const struct message *message)
{
    struct message reply = {.type = MESSAGE_HEARTBEAT_IS};
    hear(api, route, &message->heartbeat);
    reply.heartbeat_is.feature_level = api->state.settings.feature_level;
    reply_send(api, route, message->request, &reply);
}

void presence_requests_watch(struct api *api, const struct frontend_route *route,
                             const struct message *message)
{
    const struct message_watch_keys *watch = &message->watch_keys;
    if (watch->consumer.size > 0)
        hear(api, route,
             &(struct message_heartbeat){watch->consumer, watch->prefix, watch->process});
    reads_request(api, route, message);
}

void presence_requests_page(struct api *api, const struct frontend_route *route,
                            const struct message *message)
{
    const struct message_presence_page *asked = &message->presence_page;
    const struct certificate *limits = requesters_limits(api, route);
    const struct presence_query query = {
        .pattern = asked->pattern,
        .after = asked->after,
        .resume = asked->resume,
        .limit = asked->limit,
        .owner = consumers_owner(api, route),
        .readable = limits != NULL && !limits->read.all ? &limits->read_keys : NULL,
    };
    struct presence_page page = {0};
    struct message reply = {.type = MESSAGE_PRESENCE_PAGE_IS};
    presence_tick(&api->presence, api_now_ms(api));
    presence_list(&api->presence, &query, api_now_ms(api), &page);
    reply.presence_page_is = (struct message_presence_page_is){
        .watchers = answer_rows(page.count, bytes_span(&page.rows), &api->texts),
        .at_end = page.at_end,
        .resume = page.resume,
        .listening_ms = api_now_ms(api) - api->presence.since_ms,
        .now = log_time_now(api),
        .deferred_until = query.readable == NULL ? api->deferral.until_ns : 0,
    };
    reply_send(api, route, message->request, &reply);
    bytes_close(&page.rows);
}
