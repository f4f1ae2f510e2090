/* admin.c - operations on this node: transfer of leadership, drain, stop.
 *
 * A drained node leads only if nobody else can. Both this process and consensus remember it, and
 * each tells the other after a restart; it ends with the node. A node that stops first gives up the
 * leadership, accepts no new requests, and ends when all clients that waited have a reply. */
#include "api/admin/admin.h"

#include "api/clients/clients.h"
#include "api/read/read.h"
#include "common/keys.h"
#include "common/log.h"

enum { REPLY_MS = 4000, STOP_MS = 4500, TRANSFER_MS = 1500, DRAIN = 1, UNDRAIN = 2 };

/* ---- requests -------------------------------------------------------------------------------- */

static void reply_node(struct api *api, const struct message_transferred *transferred)
{
    struct admin *admin = &api->admin;
    struct message reply = {.type = MESSAGE_NODE_IS};
    char leader[NODE_ID_TEXT_SIZE];
    admin->pending = false;
    node_id_print(transferred->leader, leader);
    reply.node_is.leader = transferred->leader != 0 ? SPAN_TEXT(leader) : (struct span){0};
    reply.node_is.term = transferred->term;
    reply.node_is.took_ms = transferred->took_ms;
    reply.node_is.drained = admin->drained;
    reply_send(api, &admin->route, admin->request, &reply);
}

/* If nobody else can lead, a drained node goes on leading. The reply names it and is no error. */
static bool is_success(const struct admin *admin, enum err err)
{
    return err == ERR_NONE || admin->transfer.drain == DRAIN;
}

enum err admin_on_transferred(void *owner, uint32_t neighbour, const struct message *message)
{
    struct api *api = owner;
    struct admin *admin = &api->admin;
    struct span name = message->transferred.error;
    enum err err = answer_error_of(name);
    admin->transferring = false;
    if (!admin->pending)
        return ERR_NONE;
    if (is_success(admin, err)) {
        reply_node(api, &message->transferred);
        return ERR_NONE;
    }
    admin->pending = false;
    reply_error(
        api, &admin->route, admin->request, err,
        err == ERR_NOT_FOUND
            ? "leadership cannot be transferred: no voter has this id, or there is no other voter"
            : NULL);
    return ERR_NONE;
}

static struct refusal parse_request(const struct message_node *node,
                                    struct message_transfer *transfer)
{
    *transfer = (struct message_transfer){0};
    bool moves = span_is(node->action, "transfer");
    if (node->to.size > 0 && (!moves || node_id_parse(node->to, &transfer->to) != ERR_NONE))
        return (struct refusal){ERR_BAD_REQUEST,
                                "to: must be a node id, and is allowed only with transfer"};
    if (span_is(node->action, "drain"))
        *transfer = (struct message_transfer){.leave = true, .drain = DRAIN};
    else if (span_is(node->action, "undrain"))
        transfer->drain = UNDRAIN;
    else if (span_is(node->action, "reinstate"))
        *transfer = (struct message_transfer){.reinstate = true};
    else if (!moves)
        return (struct refusal){ERR_BAD_REQUEST,
                                "action: must be transfer, drain, undrain or reinstate"};
    return (struct refusal){ERR_NONE, NULL};
}

static enum err send_transfer(struct api *api, const struct message_transfer *transfer)
{
    struct message message = {.type = MESSAGE_TRANSFER, .transfer = *transfer};
    return link_send(&api->consensus, 0, &message);
}

void admin_request(struct api *api, const struct frontend_route *route,
                   const struct message *message)
{
    struct admin *admin = &api->admin;
    struct message_transfer transfer;
    struct refusal refusal = parse_request(&message->node, &transfer);
    if (refusal.err == ERR_NONE && admin->pending)
        refusal = (struct refusal){ERR_BUSY, "another operation on this node is in progress"};
    if (refusal.err == ERR_NONE && send_transfer(api, &transfer) != ERR_NONE)
        refusal = (struct refusal){ERR_NOT_READY, "consensus is starting"};
    if (refusal.err != ERR_NONE) {
        reply_error(api, route, message->request, refusal.err, refusal.detail);
        return;
    }
    if (transfer.drain != 0)
        admin->drained = transfer.drain == DRAIN;
    admin->pending = true;
    admin->route = *route;
    admin->request = message->request;
    admin->transfer = transfer;
    admin->due_ms = api_now_ms(api) + REPLY_MS;
}

void admin_on_consensus_up(struct api *api)
{
    if (api->admin.drained)
        (void)!send_transfer(api, &(struct message_transfer){.leave = true, .drain = DRAIN});
}

void admin_set_drained(struct api *api, bool drained)
{
    if (!api->admin.drained_known)
        api->admin.drained = drained;
    api->admin.drained_known = true;
}

void admin_on_consensus_lost(struct api *api)
{
    struct admin *admin = &api->admin;
    admin->transferring = false;
    if (admin->pending)
        reply_error(api, &admin->route, admin->request, ERR_TIMEOUT, "consensus was restarted");
    admin->pending = false;
}

/* ---- stop ------------------------------------------------------------------------------------ */

/* A long poll gets what there is. Who waits for an id can ask another node. */
static void end_pending_reads(struct api *api)
{
    for (uint32_t i = 0; i < api->pending_reads.high; i++) {
        struct pending_read *pending = api->pending_reads.slots[i];
        if (pending == NULL)
            continue;
        pending->poll_until_ms = 0;
        if (pending->state == PENDING_READ_MATCH) {
            reads_query_storage(api, pending);
        } else if (pending->state == PENDING_READ_BARRIER) {
            admin_refuse_stopping(api, &pending->route, pending->request);
            pending_reads_remove(&api->pending_reads, pending);
        }
    }
}

void admin_refuse_stopping(struct api *api, const struct frontend_route *route, uint64_t request)
{
    reply_error(api, route, request, ERR_NOT_READY, "the node is stopping; use another node");
}

void admin_stop(void *owner)
{
    struct api *api = owner;
    struct admin *admin = &api->admin;
    struct message_transfer leave = {.leave = true};
    admin->stopping = true;
    admin->stop_due_ms = api_now_ms(api) + STOP_MS;
    admin->transfer_due_ms = api_now_ms(api) + TRANSFER_MS;
    admin->transferring = send_transfer(api, &leave) == ERR_NONE;
    log_info("answers_owed", kv_u64("writes", api->pending_writes.table.count),
             kv_u64("reads", api->pending_reads.count));
    end_pending_reads(api);
}

static bool may_stop(const struct api *api)
{
    const struct admin *admin = &api->admin;
    bool transferring = admin->transferring && api_now_ms(api) < admin->transfer_due_ms;
    bool is_pending = api->pending_writes.table.count > 0 || api->pending_aborts.table.count > 0 ||
                      api->pending_rejections.table.count > 0 || api->ack_all.count > 0 ||
                      api->pending_reads.count > 0 || admin->pending;
    return api_now_ms(api) >= admin->stop_due_ms || (!is_pending && !transferring);
}

void admin_expire(struct api *api)
{
    struct admin *admin = &api->admin;
    if (admin->pending && api_now_ms(api) >= admin->due_ms) {
        admin->pending = false;
        reply_error(api, &admin->route, admin->request, ERR_TIMEOUT, NULL);
    }
    admin_flush(api);
}

void admin_flush(struct api *api)
{
    if (api->admin.stopping && may_stop(api))
        loop_stop(&api->base.loop, EXIT_DONE);
}
