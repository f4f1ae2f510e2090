/* backup.c - passes slices of a snapshot from storage to a client, one at a time.
 *
 * The client knows what it has and asks for the next slice. Only the pending request is kept. */
#include "api/admin/admin.h"

#include "api/clients/clients.h"

enum { REPLY_MS = 10000, RETRY_MS = 5000 };

static void refuse(struct api *api, enum err err)
{
    struct backup *backup = &api->backup;
    backup->pending = false;
    reply_error(api, &backup->route, backup->request, err,
                err == ERR_NOT_READY ? "the snapshot is being created; retry later"
                : err == ERR_NOT_FOUND
                    ? "this snapshot is no longer kept; start again with an empty id"
                    : NULL);
}

/* A backup contains at least what this node had applied when it was requested: neither an earlier
 * snapshot nor a state that is not on disk yet is enough. Retries while the snapshot is made ask
 * for the same one. */
static uint64_t least_index(struct api *api, const struct message_backup *message)
{
    struct backup *backup = &api->backup;
    uint64_t now_ms = api->base.loop.now_ms;
    if (message->id.size > 0)
        return 0;
    if (backup->least_index == 0 || now_ms >= backup->asked_ms + RETRY_MS)
        backup->least_index = api->state.applied_index;
    backup->asked_ms = now_ms;
    return backup->least_index;
}

void backup_request(struct api *api, const struct frontend_route *route,
                    const struct message *message)
{
    struct backup *backup = &api->backup;
    struct message read = {.type = MESSAGE_SNAPSHOT_READ};
    if (backup->pending) {
        reply_error(api, route, message->request, ERR_BUSY,
                    "another backup is in progress; retry later");
        return;
    }
    read.snapshot_read.ticket = ++backup->ticket;
    read.snapshot_read.id = message->backup.id;
    read.snapshot_read.offset = message->backup.offset;
    read.snapshot_read.bytes = message->backup.bytes;
    read.snapshot_read.least_index = least_index(api, &message->backup);
    backup->route = *route;
    backup->request = message->request;
    backup->due_ms = api->base.loop.now_ms + REPLY_MS;
    backup->pending = true;
    if (link_send(&api->state_thread, 0, &read) != ERR_NONE)
        refuse(api, ERR_NOT_READY);
}

enum err backup_on_part(void *owner, uint32_t neighbour, const struct message *message)
{
    struct api *api = owner;
    struct backup *backup = &api->backup;
    const struct message_snapshot_part *part = &message->snapshot_part;
    struct message reply = {.type = MESSAGE_BACKUP_IS};
    if (!backup->pending || part->ticket != backup->ticket)
        return ERR_NONE;
    if (part->error.size > 0) {
        refuse(api, answer_error_of(part->error));
        return ERR_NONE;
    }
    backup->pending = false;
    backup->least_index = 0;
    reply.backup_is.id = part->id;
    reply.backup_is.index = part->index;
    reply.backup_is.head = part->head;
    reply.backup_is.size = part->size;
    reply.backup_is.offset = part->offset;
    reply.backup_is.data = part->data;
    reply.backup_is.hash = part->hash;
    reply_send(api, &backup->route, backup->request, &reply);
    return ERR_NONE;
}

void backup_expire(struct api *api)
{
    if (api->backup.pending && api->base.loop.now_ms >= api->backup.due_ms)
        refuse(api, ERR_TIMEOUT);
}

void backup_on_storage_lost(struct api *api)
{
    if (api->backup.pending)
        refuse(api, ERR_NOT_READY);
}
