/* operate.c - requests of operators: transfer, drain, backup, members. */
#include "client/c/handle/client.h"

#include "client/c/calls/reply_rows.h"
#include "common/text.h"

#include <stdlib.h>

enum { SLICE_BYTES = 1 << 20 };

static enum err copy_node(void *into, const struct message *reply)
{
    const struct message_node_is *is = &reply->node_is;
    struct ca_node *node = into;
    *node = (struct ca_node){.term = is->term, .took_ms = is->took_ms, .drained = is->drained};
    span_to_string(node->leader, sizeof node->leader, is->leader);
    return ERR_NONE;
}

static enum ca_code request_node(struct ca *ca, int slot, const char *action, const char *to,
                                 struct ca_node *node)
{
    *node = (struct ca_node){0};
    struct client_request *request = requests_open(ca, MESSAGE_NODE);
    if (request == NULL)
        return client_no_memory(ca);
    request->message.node.action = client_text(action);
    request->message.node.to = client_text(to);
    request->pinned = slot >= 0;
    request->preferred = slot >= 0 ? (uint32_t)slot : CLIENT_ANY;
    request->patience_ms = ca->options.timeout_ms; /* a transfer may take long */
    return client_call(ca, request, copy_node, node);
}

enum ca_code ca_transfer(struct ca *ca, const char *to, struct ca_node *node)
{
    if (to != NULL && strlen(to) > 32)
        return client_fail(ca, CA_USAGE, ERR_BAD_REQUEST,
                           "a node id must have at most 13 characters");
    return request_node(ca, -1, "transfer", to, node);
}

enum ca_code ca_drain(struct ca *ca, int slot, bool on, struct ca_node *node)
{
    if (client_pin_slot(ca, slot) != CA_OK)
        return ca->error.code;
    return request_node(ca, slot, on ? "drain" : "undrain", NULL, node);
}

enum ca_code node_reinstate(struct ca *ca, int slot)
{
    struct ca_node node;
    if (client_pin_slot(ca, slot) != CA_OK)
        return ca->error.code;
    return request_node(ca, slot, "reinstate", NULL, &node);
}

/* ---- backup ---------------------------------------------------------------------------------- */

static enum err copy_slice(void *into, const struct message *reply)
{
    const struct message_backup_is *is = &reply->backup_is;
    struct ca_slice *slice = into;
    if (is->id.size != sizeof slice->id || (is->hash.size != 16 && is->hash.size != 32))
        return ERR_BAD_MESSAGE;
    *slice = (struct ca_slice){.head = is->head, .size = is->size, .index = is->index};
    memcpy(slice->id, is->id.data, sizeof slice->id);
    memcpy(slice->hash, is->hash.data, is->hash.size);
    slice->hash_size = is->hash.size;
    slice->data = malloc(is->data.size + 1);
    if (slice->data == NULL)
        return ERR_NOMEM;
    memcpy(slice->data, is->data.data, is->data.size);
    slice->data_size = is->data.size;
    return ERR_NONE;
}

enum ca_code backup_read(struct ca *ca, int slot, const uint8_t id[32], uint64_t offset,
                         uint32_t bytes, struct ca_slice *slice)
{
    *slice = (struct ca_slice){0};
    if (client_pin_slot(ca, slot) != CA_OK)
        return ca->error.code;
    struct client_request *request = requests_open(ca, MESSAGE_BACKUP);
    if (request == NULL)
        return client_no_memory(ca);
    if (id != NULL)
        request->message.backup.id = SPAN(id, 32);
    request->message.backup.offset = offset;
    request->message.backup.bytes = bytes;
    request->pinned = true;
    request->preferred = (uint32_t)slot;
    return client_call(ca, request, copy_slice, slice);
}

enum ca_code ca_backup(struct ca *ca, int slot, const uint8_t id[32], uint64_t offset,
                       struct ca_slice *slice)
{
    return backup_read(ca, slot, id, offset, SLICE_BYTES, slice);
}

void ca_slice_close(struct ca_slice *slice)
{
    free(slice->data);
    *slice = (struct ca_slice){0};
}

/* ---- members --------------------------------------------------------------------------------- */

static const struct reply_column member_columns[] = {
    REPLY_COLUMN("node", WIRE_TEXT, ca_member, node),
    REPLY_COLUMN("name", WIRE_TEXT, ca_member, name),
    REPLY_COLUMN("peer", WIRE_TEXT, ca_member, peer),
    REPLY_COLUMN("api", WIRE_TEXT, ca_member, api),
    REPLY_COLUMN("key", WIRE_TEXT, ca_member, key),
    REPLY_COLUMN("role", WIRE_TEXT, ca_member, role),
    REPLY_COLUMN("wish", WIRE_TEXT, ca_member, wish),
    REPLY_COLUMN("state", WIRE_TEXT, ca_member, state),
    REPLY_COLUMN("leader", WIRE_BOOL, ca_member, leader),
    REPLY_COLUMN("incarnation", WIRE_U64, ca_member, incarnation),
    REPLY_COLUMN("changed", WIRE_U64, ca_member, changed),
    REPLY_COLUMN("match", WIRE_U64, ca_member, match),
    REPLY_COLUMN("silent_ms", WIRE_U64, ca_member, silent_ms),
    REPLY_COLUMN("erasing", WIRE_BOOL, ca_member, is_erasing),
    REPLY_COLUMN("erased_ts", WIRE_U64, ca_member, erased_ts),
    {0},
};

static void copy_progress(void *row, struct span name, const struct wire_value *value)
{
    struct ca_member *member = row;
    if (value->kind == WIRE_U64 && span_is(name, "percent"))
        member->percent = (uint32_t)value->number;
    else if (value->kind == WIRE_U64 && span_is(name, "silent_ms"))
        member->has_progress = true;
}

static enum err copy_members(void *into, const struct message *reply)
{
    const struct message_members_told *is = &reply->members_told;
    struct ca_members *members = into;
    const struct reply_rows rows = {members->at, sizeof *members->at, CA_MEMBERS_MAX,
                                    member_columns, copy_progress};
    *members = (struct ca_members){.done = is->done,
                                   .joint = is->joint,
                                   .stale = is->stale,
                                   .index = is->index,
                                   .since = is->since};
    span_to_string(members->waits_for, sizeof members->waits_for, is->detail);
    return reply_rows_copy(&rows, is->members, &members->count);
}

enum ca_code ca_members(struct ca *ca, const char *const *wishes, size_t count, uint32_t wait_ms,
                        uint64_t since, struct ca_members *members)
{
    *members = (struct ca_members){0};
    if (count > CA_WISHES_MAX)
        return client_fail(ca, CA_USAGE, ERR_LIMIT,
                           "at most 16 membership changes are allowed in one request");
    struct client_request *request = requests_open(ca, MESSAGE_MEMBERS);
    if (request == NULL)
        return client_no_memory(ca);
    for (size_t i = 0; i < count; i++)
        request->message.members.ops.at[i] = client_text(wishes[i]);
    request->message.members.ops.count = (uint32_t)count;
    request->message.members.wait_ms = wait_ms < 60000 ? wait_ms : 60000;
    request->message.members.since = since;
    request->patience_ms = ca->options.patience_ms + wait_ms;
    return client_call(ca, request, copy_members, members);
}
