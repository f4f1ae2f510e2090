#include "storage/reads/read_watch.h"

#include "protocol/log/watch_position.h"
#include "storage/reads/patch_encoder.h"

struct step {
    struct read_service *service;
    const struct message_read_watch *request;
    const struct apply_mark *at;
    struct watch_position position;
    struct message_watch_read *reply;
};

static void begin_with_reset(struct step *step)
{
    step->position = (struct watch_position){
        .phase = WATCH_SCAN, .history = step->at->history, .id = step->at->last_id};
    memcpy(step->position.cluster, step->at->cluster, CLUSTER_ID_SIZE);
    step->reply->reset = true;
}

/* Handles a position from another history of the log, as after a restore. Keeps the position if it
 * lies before the fork of the two histories, and otherwise resets the watch. Returns ERR_NOT_READY
 * unless the request has `is_confirmed` set, because this node, rather than the client, might have
 * the outdated history. */
static enum err change_history(struct step *step)
{
    struct watch_position *position = &step->position;
    if (!step->request->is_confirmed)
        return ERR_NOT_READY;
    if (position->history != step->at->parent ||
        max_u64(position->id, position->seen) > step->at->fork_id) {
        begin_with_reset(step);
        return ERR_NONE;
    }
    position->history = step->at->history;
    position->target = 0;
    return ERR_NONE;
}

static enum err read_log(struct step *step)
{
    const struct message_read_watch *request = step->request;
    struct watch_position *position = &step->position;
    uint64_t end = max_u64(position->seen, position->target);
    const struct message_read read = {.since = position->id,
                                      .since_hash = request->hash,
                                      .until = end > position->id ? end : 0,
                                      .key = request->prefix,
                                      .key_is_prefix = true,
                                      .limit = request->limit,
                                      .bytes = request->bytes};
    struct query_callbacks callbacks = read_service_callbacks(step->service);
    struct message_page page;
    callbacks.ignores_start = true;
    query_read(step->service->segments, &callbacks, &read, &step->service->buffers, &page);
    if (page.error.size > 0)
        return err_by_name((const char *)page.error.data, page.error.size);
    /* Send whole values instead of patches while catching up after a scan of the keys. A patch
     * applies to the key's previous value, but the scan may already have given the client a newer
     * value. */
    if (request->patches && page.count > 0 && position->seen <= position->id)
        patch_encoder_apply(step->service);
    position->id = page.scanned_to;
    position->target = read.until > 0 ? read.until : page.last_id;
    step->reply->count = page.count;
    step->reply->synced = position->id >= position->target;
    step->reply->hash = page.next_hash;
    return ERR_NONE;
}

static enum err select_changed(void *owner, struct span key, struct state_key *row)
{
    const struct watch_position *position = owner;
    if (row->id <= position->since)
        *row = (struct state_key){0};
    return ERR_NONE;
}

static enum err scan_keys(struct step *step)
{
    struct watch_position *position = &step->position;
    struct collection_page page = {.after = position->after,
                                   .prefix = step->request->prefix,
                                   .limit = step->request->limit,
                                   .bytes = step->request->bytes};
    if (position->phase == WATCH_DIFFERENCE) {
        page.select = select_changed;
        page.owner = position;
        page.deletions_above = position->since;
        page.shows_deletions = true;
    }
    TRY(read_service_scan_page(step->service, &page));
    position->seen = max_u64(position->seen, step->at->last_id);
    position->after = page.at_end ? (struct span){0} : bytes_span(page.next);
    position->phase = page.at_end ? WATCH_LOG : position->phase;
    step->reply->count = page.count;
    step->reply->synced = page.at_end && position->id >= position->seen;
    step->reply->hash = SPAN(step->at->hash, HASH_SIZE);
    return ERR_NONE;
}

static enum err take_step(struct step *step)
{
    struct watch_position *position = &step->position;
    if (step->service->writer->lost)
        return ERR_BEHIND;
    TRY(watch_position_decode(step->request->position, position));
    if (position->phase == WATCH_START)
        begin_with_reset(step);
    if (position->history != step->at->history)
        TRY(change_history(step));
    if (watch_position_needed_id(position) > step->at->last_id)
        return ERR_BEHIND;
    if (position->phase == WATCH_LOG) {
        enum err err = read_log(step);
        if (err != ERR_TRUNCATED)
            return err;
        position->phase = WATCH_DIFFERENCE;
        position->since = position->id;
        position->id = step->at->last_id;
    }
    if (position->phase == WATCH_DIFFERENCE && position->since < step->at->forgotten_id)
        begin_with_reset(step);
    return scan_keys(step);
}

bool read_watch(struct read_service *service, uint32_t neighbour,
                const struct message_read_watch *request)
{
    struct message message = {.type = MESSAGE_WATCH_READ};
    struct message_watch_read *reply = &message.watch_read;
    struct step step = {
        .service = service, .request = request, .at = &service->writer->buffer.at, .reply = reply};
    SCOPED(bytes) position = {0};
    uint64_t began_us = read_service_begin(service, request->limit_us);
    enum err err = take_step(&step);
    if (err == ERR_NONE) {
        watch_position_encode(&step.position, &position);
        reply->position = bytes_span(&position);
        reply->rows = bytes_span(&service->buffers.rows);
    } else {
        *reply = (struct message_watch_read){.error = SPAN_TEXT(err_name(err))};
    }
    reply->ticket = request->ticket;
    reply->cpu_us = read_service_end(service, began_us, reply->count);
    link_notify(service->link, neighbour, &message);
    return err == ERR_CORRUPT;
}
