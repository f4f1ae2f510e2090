#include "storage/removal_service.h"

#include "common/clock.h"
#include "common/log.h"
#include "storage/maintenance/retention_plan.h"
#include "storage/keys/deleted_keys.h"
#include "storage/keys/expiries.h"

/* Returns true if unused tags are due to be forgotten, that is, dropped from the state
 * (apply_tags.h). Normally this happens when the next log entry of any kind is applied. However, a
 * cluster that is idle or low on disk space appends no entries, so a trim entry must be proposed
 * for this purpose. */
static bool has_forgettable_tags(const struct apply_mark *at, uint64_t now_ts)
{
    return at->settings.tags_s > 0 && at->tags.forgotten_id < at->tags.trimmed_id &&
           now_ts >= at->tags.trimmed_ts + at->settings.tags_s * TABLE_NS_PER_S;
}

/* If old deletions or unused tags are due to be forgotten, updates the trim entry encoded in `body`
 * with forgotten_id, the change id up to which deletions are forgotten. If `body` is empty in that
 * case, creates a trim entry that removes no log entries. */
static enum err plan_forgetting(struct state_writer *writer, uint64_t now_ts, struct bytes *body)
{
    const struct apply_mark *at = &writer->buffer.at;
    struct retention_cut cut = {.first_id = at->first_id,
                                .keep_index = at->keep_index,
                                .settings_index = at->settings_index};
    uint64_t forgotten_id;
    memcpy(cut.hash, at->cut_hash, HASH_SIZE);
    if (body->size > 0)
        TRY(retention_decode(bytes_span(body), &cut));
    /* An erasure forgets in its own trim, so that the rows are gone before state.db is rewritten.
     */
    bool erases = cut.by_bytes && cut.first_id == at->erasure.last_id + 1;
    TRY(deleted_keys_find_forgettable(&state_writer_readable(writer)->tables, at,
                                      erases ? at->erasure.last_id : 0, now_ts, &forgotten_id));
    if (forgotten_id == 0 && !has_forgettable_tags(at, now_ts))
        return ERR_NONE;
    cut.forgotten_id = forgotten_id;
    bytes_clear(body);
    retention_encode(&cut, body);
    return ERR_NONE;
}

static enum err plan_expiries(struct removal_service *service,
                              const struct message_may_cut *request, struct expiry_batch *batch,
                              uint64_t *again_ms)
{
    struct state_writer *writer = service->writer;
    const struct expiry_clocks clocks = {.log_ts = max_u64(request->log_ts, request->ts),
                                         .now_ms = clock_now_ms(),
                                         .leading_ms = request->leading_ms,
                                         .applied = &service->applied};
    if (request->leading_ms == 0 || writer->buffer.at.is_expiry_paused)
        return ERR_NONE;
    return expiries_find(&writer->buffer.collection, state_writer_readable(writer), &clocks, batch,
                         again_ms);
}

static void note_error(enum err err, const char *event, enum err *first)
{
    if (err != ERR_NONE)
        log_error(event, kv_err(err));
    if (*first == ERR_NONE)
        *first = err;
}

enum err removal_service_reply(struct removal_service *service, uint32_t neighbour,
                               const struct message_may_cut *request)
{
    const struct state_buffer *buffer = &service->writer->buffer;
    struct message reply = {.type = MESSAGE_CUT_AT};
    SCOPED(bytes) body = {0};
    SCOPED(expiry_batch) batch = {0};
    enum err first = ERR_NONE;
    note_error(retention_plan_cut(service->segments, &service->tags, &buffer->at, &buffer->tables,
                                  request, &body),
               "cut_not_decided", &first);
    if (buffer->at.settings.feature_level >= SETTINGS_LEVEL_KEYS) {
        note_error(plan_forgetting(service->writer, request->ts, &body), "cut_not_decided", &first);
        note_error(plan_expiries(service, request, &batch, &reply.cut_at.again_ms),
                   "expiry_not_decided", &first);
    }
    reply.cut_at.term = request->term;
    reply.cut_at.body = bytes_span(&body);
    reply.cut_at.expiries = bytes_span(&batch.bodies);
    link_notify(service->link, neighbour, &reply);
    return first;
}
