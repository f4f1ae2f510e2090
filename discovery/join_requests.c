#include "discovery/join_requests.h"

#include "protocol/net/tcp_path.h"

enum { TIMEOUT_MS = 3000 };

static bool send_request(struct join_requests *requests, struct conn *conn, const char *operation,
                         uint64_t now_ms)
{
    struct message message = {.type = MESSAGE_MEMBERS, .request = ++requests->request};
    requests->is_change = operation[0] != '\0';
    if (requests->is_change)
        message.members.ops.at[message.members.ops.count++] = SPAN_TEXT(operation);
    bool is_sent = rpc_send(conn, &message) == ERR_NONE;
    requests->timeout_at_ms =
        is_sent ? now_ms + TIMEOUT_MS + tcp_path_allowance_ms(tcp_path_of(conn->fd)) : 0;
    return is_sent;
}

static bool read_reply(const struct message *message, struct join_reply *reply)
{
    const struct message_members_told *members = &message->members_told;
    if (message->type == MESSAGE_MEMBERS_TOLD)
        *reply = (struct join_reply){.detail = members->detail,
                                     .rows = members->members,
                                     .done = members->done,
                                     .stale = members->stale};
    else if (message->type == MESSAGE_FAILED)
        *reply =
            (struct join_reply){.error = message->failed.error, .detail = message->failed.detail};
    else
        return false;
    return true;
}

bool join_requests_is_waiting(const struct join_requests *requests, uint64_t now_ms)
{
    return now_ms < requests->timeout_at_ms;
}

bool join_requests_list(struct join_requests *requests, struct conn *conn, uint64_t now_ms)
{
    return send_request(requests, conn, "", now_ms);
}

bool join_requests_on_message(struct join_requests *requests, struct join *join, struct conn *conn,
                              const struct message *message, uint64_t now_ms)
{
    struct join_reply reply;
    char operation[JOIN_REQUEST_MAX];
    if (requests->timeout_at_ms == 0 || message->request != requests->request ||
        !read_reply(message, &reply))
        return false;
    requests->timeout_at_ms = 0;
    join_on_reply(join, &reply);
    join_request(join, operation);
    if (join->state == JOIN_REQUESTING && !requests->is_change && operation[0] != '\0')
        /* If sending fails, the change is requested again after the next member list. */
        (void)send_request(requests, conn, operation, now_ms);
    return true;
}
