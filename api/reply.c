/* reply.c - sends replies and errors to clients. */
#include "api/internal.h"

void reply_send(struct api *api, const struct frontend_route *route, uint64_t request,
                struct message *message)
{
    message->request = request;
    if (!limits_check_reply(api, route, message))
        return;
    if (route->keyed)
        requesters_filter(api, route, message);
    frontend_reply(&api->frontend, route, message);
}

void reply_error(struct api *api, const struct frontend_route *route, uint64_t request,
                 enum err err, const char *detail)
{
    struct message message;
    answer_failed(&api->state, err, detail, &message);
    reply_send(api, route, request, &message);
}

void reply_over_quota(struct api *api, const struct frontend_route *route, uint64_t request,
                      uint64_t wait_ms)
{
    struct message message;
    answer_failed(&api->state, ERR_QUOTA, api->quota.detail, &message);
    message.failed.retry_after_ms = wait_ms;
    reply_send(api, route, request, &message);
}
