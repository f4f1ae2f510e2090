#include "discovery/source_join.h"

#include "common/log.h"
#include "common/endpoint.h"
#include "protocol/message.h"

#include <stdio.h>

enum { REQUEST_MS = 300 };

static void log_reason(struct source_join *source)
{
    const struct join *join = &source->join;
    if (join->reason[0] == '\0' || strcmp(source->logged_reason, join->reason) == 0)
        return;
    snprintf(source->logged_reason, sizeof source->logged_reason, "%s", join->reason);
    log_info("join_waits", kv_text("at", join->bootstrap), kv_text("for", join->reason));
}

static void handle_state(struct source_join *source)
{
    const struct join *join = &source->join;
    if (join->state == JOIN_DONE) {
        log_info("joined", kv_text("self", join->self.text), kv_u64("members", join->member_count));
    } else if (join->state == JOIN_REFUSED) {
        log_error("join_refused", kv_text("at", join->bootstrap), kv_text("reason", join->reason));
        loop_stop(&source->base->loop, EXIT_CONFIG);
    } else {
        log_reason(source);
    }
}

static void send_request(void *owner)
{
    struct source_join *source = owner;
    struct message message = {.type = MESSAGE_MEMBERS, .request = ++source->request};
    char operation[JOIN_REQUEST_MAX];
    if (source->join.state == JOIN_UNKNOWN)
        source->on_change(source->owner);
    if (source->join.state != JOIN_REQUESTING)
        return;
    join_request(&source->join, operation);
    if (operation[0] != '\0')
        message.members.ops.at[message.members.ops.count++] = SPAN_TEXT(operation);
    message.members.since = source->join.since;
    if (rpc_send(&source->conn, &message) == ERR_NONE)
        return;
    snprintf(source->join.reason, sizeof source->join.reason, "%s",
             "a node that accepts clients at this endpoint");
    log_reason(source);
}

static void handle_reply(struct source_join *source, struct span body)
{
    struct message message;
    struct join_reply reply = {0};
    bool had_members = source->join.members_known;
    if (message_decode_map(body, &message, NULL) != ERR_NONE || message.request != source->request)
        return;
    if (message.type == MESSAGE_MEMBERS_TOLD) {
        const struct message_members_told *members = &message.members_told;
        reply.detail = members->detail;
        reply.rows = members->members;
        reply.done = members->done;
        reply.since = members->since;
    } else if (message.type == MESSAGE_FAILED) {
        reply.error = message.failed.error;
        reply.detail = message.failed.detail;
    } else {
        return;
    }
    join_on_reply(&source->join, &reply);
    if (had_members) /* the leader knows the own key now, so consensus can connect to the members */
        source->on_change(source->owner);
    handle_state(source);
    if (!had_members && source->join.members_known)
        send_request(source);
}

static void on_message(void *owner, struct conn *from, const struct zmtp_message *message)
{
    struct span body;
    if (rpc_receive(message, &body))
        handle_reply(owner, body);
}

enum err source_join_open(struct source_join *source, struct service_base *base,
                          void (*on_change)(void *owner), void *owner)
{
    source->base = base;
    source->on_change = on_change;
    source->owner = owner;
    source->handlers = rpc_handlers;
    source->handlers.message = on_message;
    join_begin(&source->join, base->join, base->name);
    source->join.role = base->role;
    TRY(zmtp_socket_open(&source->socket, &source->handlers, NULL, &base->loop, source));
    TRY(conn_connect(&source->socket, &source->conn, base->join, NULL));
    loop_add_timer(&base->loop, 0, REQUEST_MS, send_request, source);
    return ERR_NONE;
}

void source_join_close(struct source_join *source)
{
    zmtp_socket_close(&source->socket);
}

void source_join_set_self(struct source_join *source, const struct message_hinted *hinted)
{
    char local[64] = "";
    if (hinted->self.size == 0 || hinted->incarnation == 0 || source->join.state != JOIN_UNKNOWN)
        return;
    if (probe_local_address(source->base->join, local, sizeof local) != ERR_NONE)
        local[0] = '\0';
    if (join_set_self(&source->join, hinted->self, hinted->incarnation, local) == ERR_NONE)
        return;
    /* A member that starts while its network is down must keep running. It asks again. */
    if (local[0] == '\0' && hinted->cluster.size > 0)
        source->join.state = JOIN_UNKNOWN;
    handle_state(source);
}
