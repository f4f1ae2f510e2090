/* ack_all.c - delays the reply to a put with `ack` = `all` until every voter has stored the put.
 *
 * These puts are already committed and applied. One request on behalf of all waiting puts fetches
 * the leader's member list, which shows how much of the log each member has. If the wait times out,
 * the reply reports only an acknowledgement by a majority. */
#include "api/write/write.h"

#include "api/admin/admin.h"
#include "api/clients/clients.h"
#include "protocol/wire.h"

enum { WAIT_MS = 2000, ASK_MS = 10, REPLY_MS = 200 };

static void ask(struct api *api)
{
    struct message message = {.type = MESSAGE_MEMBERS_ASK};
    /* When resending an unanswered request, reuse its ticket (request id), so that a late reply
     * from a distant leader is still accepted. */
    if (api->ack_all.ticket == 0)
        api->ack_all.ticket = ++api->member_ticket;
    message.members_ask.ticket = api->ack_all.ticket;
    api->ack_all.sent_ms = api->base.loop.now_ms;
    link_notify(&api->consensus, 0, &message);
}

bool ack_all_add(struct api *api, const struct write_waiter *waiter, const struct effect *effect,
                 const uint8_t hash[HASH_SIZE])
{
    struct ack_all *all = &api->ack_all;
    if (all->count == ACK_ALL_MAX || !limits_check_ack(api, &waiter->route))
        return false;
    if (all->at == NULL)
        all->at = bytes_zeroed(ACK_ALL_MAX, sizeof *all->at);
    struct ack_all_put *put = &all->at[all->count++];
    *put = (struct ack_all_put){.route = waiter->route,
                                .request = waiter->request,
                                .due_ms = api->base.loop.now_ms + WAIT_MS,
                                .effect = *effect,
                                .hold = limits_hold(api, &waiter->route, LIMIT_PENDING_ACKS)};
    put->effect.links = put->effect.body = (struct span){0};
    memcpy(put->hash, hash, HASH_SIZE);
    if (all->count == 1)
        loop_move_timer(&api->base.loop, all->timer, 0);
    return true;
}

static void reply(struct api *api, struct ack_all_put *put, bool all)
{
    struct message message;
    answer_put(&api->state, &put->effect, put->hash, &api->texts, &message);
    if (all)
        message.put_done.ack = SPAN("all", 3);
    reply_send(api, &put->route, put->request, &message);
    usage_release(&put->hold);
}

/* Replies to each put whose log index is at most `stored`, or whose wait has timed out. */
static void finish(struct api *api, uint64_t stored)
{
    struct ack_all *all = &api->ack_all;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < all->count; i++) {
        struct ack_all_put *put = &all->at[i];
        if (put->effect.index <= stored || api->base.loop.now_ms >= put->due_ms)
            reply(api, put, put->effect.index <= stored);
        else
            all->at[kept++] = *put;
    }
    all->count = kept;
}

static void on_timer(void *owner)
{
    struct api *api = owner;
    struct ack_all *all = &api->ack_all;
    finish(api, 0);
    if (all->count == 0)
        return;
    if (all->ticket == 0 || api->base.loop.now_ms >= all->sent_ms + REPLY_MS)
        ask(api);
    loop_move_timer(&api->base.loop, all->timer, ASK_MS);
}

/* Reads one member row and returns its match index. Returns UINT64_MAX if the member is not a
 * voter, or 0 if the row is malformed. */
static uint64_t read_member(struct span *rows)
{
    struct wire_value map, name, value;
    struct span whole;
    uint64_t match = 0;
    bool votes = false;
    if (!wire_next(rows, &map) || map.kind != WIRE_MAP)
        return 0;
    for (uint64_t i = 0; i < map.number; i++) {
        if (!wire_next(rows, &name) || !wire_take(rows, &whole) || !wire_next(&whole, &value))
            return 0;
        if (span_is(name.bytes, "match") && value.kind == WIRE_U64)
            match = value.number;
        if (span_is(name.bytes, "role"))
            votes = span_is(value.bytes, "voter");
    }
    return votes ? match : UINT64_MAX;
}

static uint64_t stored_by_all(struct span rows)
{
    struct wire_value list;
    uint64_t least = UINT64_MAX;
    if (!wire_next(&rows, &list) || list.kind != WIRE_ARRAY)
        return 0;
    for (uint64_t i = 0; i < list.number; i++) {
        uint64_t match = read_member(&rows);
        least = match < least ? match : least;
    }
    return least != UINT64_MAX ? least : 0;
}

enum err ack_all_on_members(void *owner, uint32_t neighbour, const struct message *message)
{
    struct api *api = owner;
    const struct message_members_are *are = &message->members_are;
    if (api->ack_all.ticket == 0 || are->ticket != api->ack_all.ticket)
        return admin_members_on_reply(owner, neighbour, message);
    api->ack_all.ticket = 0;
    if (are->error.size == 0)
        finish(api, stored_by_all(are->members));
    return ERR_NONE;
}

void ack_all_open(struct api *api)
{
    api->ack_all.timer = loop_add_timer(&api->base.loop, ASK_MS, 0, on_timer, api);
}

void ack_all_close(struct api *api)
{
    bytes_free(api->ack_all.at);
    api->ack_all = (struct ack_all){0};
}
