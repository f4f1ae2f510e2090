#include "storage/reads/read_newest.h"

static enum err find_newest(struct prefix_bounds *bounds, const struct message_read_past *request,
                            struct prefix_newest *newest)
{
    struct state_writer *writer = bounds->service->writer;
    uint64_t last_id = bounds->service->segments->last_id;
    struct state_key row;
    if (writer->lost || request->id > last_id)
        return ERR_BEHIND;
    if (request->key_is_prefix)
        return prefix_bounds_newest(bounds, request->key, &request->except, request->id, newest);
    TRY(collection_find(&writer->buffer.collection, &state_writer_readable(writer)->keys,
                        request->key, &row));
    bool is_forgotten = row.removed && row.id <= writer->buffer.at.forgotten_id;
    *newest = (struct prefix_newest){is_forgotten ? 0 : row.id, last_id, true};
    return ERR_NONE;
}

bool read_newest(struct prefix_bounds *bounds, uint32_t neighbour,
                 const struct message_read_past *request)
{
    struct read_service *service = bounds->service;
    struct prefix_newest newest = {0};
    struct message reply = {.type = MESSAGE_PAST_READ};
    uint64_t began_us = read_service_begin(service, request->limit_us);
    enum err err = find_newest(bounds, request, &newest);
    reply.past_read = (struct message_past_read){
        .ticket = request->ticket,
        .error = SPAN_TEXT(err != ERR_NONE ? err_name(err) : ""),
        .at_end = newest.is_complete,
        .id = newest.searched_id,
        .cpu_us = read_service_end(service, began_us, 0),
        .is_search = true,
        .newest_id = newest.id,
    };
    link_notify(service->link, neighbour, &reply);
    return err == ERR_CORRUPT;
}
