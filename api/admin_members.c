/* admin_members.c - lists the members of the cluster, and passes on requests to change them.
 *
 * Consensus replies at once with the present state and remembers nothing. While a client waits for
 * a change, the request is therefore repeated, to whoever leads by then. Not when the client has
 * left: another node may have done it, and a late copy would undo what was asked for since. */
#include "api/internal.h"

enum { LIST_MS = 2000, WAIT_MS_MAX = 60000, RETRY_MS = 150, OPS_MAX = 16 };

static uint64_t now_ms(const struct api *api)
{
    return api->base.loop.now_ms;
}

static void remove_request(struct member_request *pending)
{
    bytes_close(&pending->ops);
    *pending = (struct member_request){0};
}

static void send_request(struct api *api, struct member_request *pending)
{
    struct message message = {.type = MESSAGE_MEMBERS_ASK};
    size_t at = 0;
    for (uint32_t i = 0; i < pending->count; at += pending->sizes[i++])
        message.members_ask.ops.at[i] = SPAN(pending->ops.data + at, pending->sizes[i]);
    message.members_ask.ops.count = pending->count;
    message.members_ask.ticket = pending->ticket;
    message.members_ask.since = pending->since;
    pending->sent_ms = now_ms(api);
    link_notify(&api->consensus, 0, &message);
}

static void refuse(struct api *api, struct member_request *pending, enum err err,
                   struct span detail)
{
    char text[512];
    size_t size = detail.size < sizeof text ? detail.size : sizeof text - 1;
    memcpy(text, detail.data, detail.size > 0 ? size : 0);
    text[size] = '\0';
    reply_error(api, &pending->route, pending->request, err, size > 0 ? text : NULL);
    remove_request(pending);
}

static void reply(struct api *api, struct member_request *pending,
                  const struct message_members_are *are)
{
    struct message message = {.type = MESSAGE_MEMBERS_TOLD};
    struct message_members_told *body = &message.members_told;
    body->done = are->done;
    body->detail = are->detail;
    body->since = are->since;
    body->index = are->index;
    body->joint = are->joint;
    body->stale = are->error.size > 0;
    body->members = are->members;
    body->born = api->state.ts;
    reply_send(api, &pending->route, pending->request, &message);
    remove_request(pending);
}

static struct member_request *find_free(struct api *api)
{
    for (uint32_t i = 0; i < MEMBER_REQUESTS_MAX; i++)
        if (api->member_requests[i].ticket == 0)
            return &api->member_requests[i];
    return NULL;
}

void admin_members_request(struct api *api, const struct frontend_route *route,
                           const struct message *message)
{
    const struct message_members *members = &message->members;
    struct member_request *pending = find_free(api);
    if (pending == NULL || members->ops.count > OPS_MAX || members->wait_ms > WAIT_MS_MAX) {
        reply_error(api, route, message->request, pending == NULL ? ERR_BUSY : ERR_LIMIT,
                    pending == NULL ? NULL : "at most 16 ops, and wait_ms at most 60000");
        return;
    }
    bool is_list = members->ops.count == 0;
    *pending = (struct member_request){.route = *route,
                                       .request = message->request,
                                       .ticket = ++api->member_ticket,
                                       .since = members->since,
                                       .count = members->ops.count,
                                       .deadline_ms =
                                           now_ms(api) + (is_list ? LIST_MS : members->wait_ms)};
    for (uint32_t i = 0; i < pending->count; i++) {
        pending->sizes[i] = (uint16_t)members->ops.at[i].size;
        bytes_append_span(&pending->ops, members->ops.at[i]);
    }
    send_request(api, pending);
}

/* Without a leader, a list shows what this node knows. */
static bool is_stale_list(const struct member_request *pending, enum err err)
{
    return pending->count == 0 && err == ERR_NO_LEADER;
}

enum err admin_members_on_reply(void *owner, uint32_t neighbour, const struct message *message)
{
    struct api *api = owner;
    const struct message_members_are *are = &message->members_are;
    enum err err = are->error.size > 0 ? err_by_name((const char *)are->error.data, are->error.size)
                                       : ERR_NONE;
    for (uint32_t i = 0; i < MEMBER_REQUESTS_MAX; i++) {
        struct member_request *pending = &api->member_requests[i];
        if (pending->ticket != are->ticket || pending->ticket == 0)
            continue;
        bool may_wait = now_ms(api) < pending->deadline_ms;
        if (are->since != 0)
            pending->since = are->since;
        if (is_stale_list(pending, err) || (err == ERR_NONE && (are->done || !may_wait)))
            reply(api, pending, are);
        else if (err != ERR_NONE && (!err_retryable(err) || !may_wait))
            refuse(api, pending, err, are->detail);
    }
    return ERR_NONE;
}

void admin_members_expire(struct api *api)
{
    for (uint32_t i = 0; i < MEMBER_REQUESTS_MAX; i++) {
        struct member_request *pending = &api->member_requests[i];
        if (pending->ticket == 0)
            continue;
        if (!frontend_is_connected(&api->frontend, &pending->route))
            remove_request(pending);
        else if (now_ms(api) > pending->deadline_ms + LIST_MS) /* the last copy got no reply */
            refuse(api, pending, api->state.leader == 0 ? ERR_NO_LEADER : ERR_TIMEOUT, SPAN("", 0));
        else if (now_ms(api) >= pending->sent_ms + RETRY_MS)
            send_request(api, pending);
    }
}

void admin_members_close(struct api *api)
{
    for (uint32_t i = 0; i < MEMBER_REQUESTS_MAX; i++)
        remove_request(&api->member_requests[i]);
}
