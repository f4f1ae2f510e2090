#include "storage/snapshot_service.h"

#include "common/clock.h"
#include "common/log.h"
#include "common/text.h"
#include "storage/file/generation.h"
#include "storage/snapshot/snapshot_stage.h"

#include <limits.h>

static struct span error_text(enum err err)
{
    return err == ERR_NONE ? (struct span){0} : SPAN_TEXT(err_name(err));
}

enum err snapshot_service_open(struct snapshot_service *service)
{
    const char *data_dir = service->context->base->data;
    uint64_t spare_bytes = service->context->disk_low_bytes;
    service->checked = UINT64_MAX;
    TRY(snapshot_open(&service->snapshot, data_dir, spare_bytes));
    return snapshot_receive_open(&service->incoming, data_dir, spare_bytes);
}

void snapshot_service_close(struct snapshot_service *service)
{
    snapshot_close(&service->snapshot);
    snapshot_receive_close(&service->incoming);
    bytes_close(&service->slice);
    file_digest_close(&service->suspect);
    *service = (struct snapshot_service){0};
}

/* ---- segments in a snapshot ------------------------------------------------------------------ */

/* The digest of a sealed segment in the snapshot; NULL: it has no such segment. */
static const struct digest *find_digest(const struct manifest *manifest, const char *path)
{
    const char *name = strrchr(path, '/');
    for (uint32_t i = 0; i + 1 < manifest->count; i++) {
        const char *segment = manifest_segment_name(&manifest->files[i]);
        bool sealed = manifest_segment_name(&manifest->files[i + 1]) == NULL; /* its .index */
        if (sealed && segment != NULL && name != NULL && strcmp(segment, name + 1) == 0)
            return &manifest->files[i].digest;
    }
    return NULL;
}

/* True if a sealed segment was found damaged or was replaced since the snapshot was made. Segments
 * in a snapshot are hard links to those of the log, so every receiver would refuse it. */
static bool is_outdated(const struct snapshot *snapshot, const struct segment_set *segments)
{
    bool ready = snapshot->phase == SNAPSHOT_READY;
    const struct manifest *manifest = ready ? &snapshot->ready.manifest : &snapshot->manifest;
    for (uint32_t slot = 0; slot < segments->count; slot++) {
        const struct segment_handle *handle = segments->handles[slot];
        const struct digest *digest = handle->indexed ? find_digest(manifest, handle->path) : NULL;
        if (digest != NULL && (handle->damaged || !digest_equal(digest, &handle->summary.file)))
            return true;
    }
    return false;
}

static enum err check_segments(struct snapshot_service *service)
{
    const struct segment_set *segments = service->segments;
    if (service->reindexed != segments->reindexed) { /* the snapshot links to the corrupt file */
        service->reindexed = segments->reindexed;
        TRY(snapshot_drop(&service->snapshot));
    }
    if (service->checked == segments->changed)
        return ERR_NONE;
    service->checked = segments->changed;
    if (!is_outdated(&service->snapshot, segments))
        return ERR_NONE;
    log_warn("snapshot_spoilt", kv_u64("index", service->snapshot.ready.manifest.index));
    return snapshot_drop(&service->snapshot);
}

static bool has_damage(const struct segment_set *segments)
{
    for (uint32_t slot = 0; slot < segments->count; slot++)
        if (segments->handles[slot]->damaged)
            return true;
    return false;
}

/* A receiver that rejects a file returns to its beginning. The scrub does not read the files of a
 * snapshot that are not in the log, so the file is checked here. */
static enum err suspect_file_at(struct snapshot_service *service, uint64_t offset)
{
    char path[PATH_MAX];
    const struct snapshot_dir *ready = &service->snapshot.ready;
    uint64_t at = ready->manifest_text.size;
    for (uint32_t i = 0; i < ready->manifest.count && !service->suspect.open; i++) {
        const struct manifest_file *file = &ready->manifest.files[i];
        if (at == offset) {
            service->expected = file->digest;
            path_join(path, sizeof path, service->snapshot.directory, file->name);
            return file_digest_begin(&service->suspect, path, file->digest.size);
        }
        at += file->size;
    }
    return ERR_NONE;
}

static enum err check_suspect(struct snapshot_service *service)
{
    struct digest found;
    bool done;
    enum err err = file_digest_step(&service->suspect, &found, &done);
    if (err == ERR_NONE && !done)
        return ERR_NONE;
    file_digest_close(&service->suspect);
    if (err == ERR_NONE && digest_equal(&found, &service->expected))
        return ERR_NONE;
    service->has_met_damage = true;
    return snapshot_drop(&service->snapshot);
}

/* The node has caught up without it, for example from the log of another leader. */
static bool is_incoming_obsolete(const struct snapshot_service *service, uint64_t now_ms)
{
    return service->incoming.active && service->installing == 0 && !service->writer->lost &&
           service->segments->applied >= service->incoming.manifest.index &&
           (service->received_ms == 0 || now_ms >= service->received_ms + SNAPSHOT_IN_USE_MS);
}

static enum err release_space(struct snapshot_service *service, uint64_t now_ms)
{
    enum { PAUSE_MS = 1000 };
    if (now_ms < service->release_due_ms)
        return ERR_NONE;
    service->release_due_ms = now_ms + PAUSE_MS;
    snapshot_check_disk(&service->snapshot);
    if (!is_incoming_obsolete(service, now_ms))
        return ERR_NONE;
    return snapshot_receive_drop(&service->incoming);
}

enum err snapshot_service_work(struct snapshot_service *service, uint64_t now_ms, bool *worked)
{
    TRY(check_segments(service)); /* before a corrupt segment is deleted from the log */
    TRY(release_space(service, now_ms));
    *worked = service->suspect.open || snapshot_due(&service->snapshot, now_ms);
    if (service->suspect.open)
        return check_suspect(service);
    if (!*worked)
        return ERR_NONE;
    return snapshot_step(&service->snapshot, service->writer, service->segments, now_ms);
}

/* ---- sending --------------------------------------------------------------------------------- */

static enum err fill_part(struct snapshot_service *service, struct snapshot_dir *snapshot_dir,
                          const struct message_snapshot_read *request,
                          struct message_snapshot_part *part, struct digest *digest,
                          uint64_t now_ms)
{
    size_t max =
        request->bytes < SNAPSHOT_DIR_SLICE_MAX ? (size_t)request->bytes : SNAPSHOT_DIR_SLICE_MAX;
    if (request->offset <= service->last_offset)
        TRY(suspect_file_at(service, request->offset));
    service->last_offset = request->offset;
    bytes_clear(&service->slice);
    TRY(snapshot_dir_read(snapshot_dir, request->offset, max, &service->slice));
    *digest = digest_of(bytes_span(&service->slice), DIGEST_SIZE);
    part->id = SPAN(snapshot_dir->id, HASH_SIZE);
    part->index = snapshot_dir->manifest.index;
    part->term = snapshot_dir->manifest.term;
    part->head = snapshot_dir->manifest_text.size;
    part->size = snapshot_dir->size;
    part->data = bytes_span(&service->slice);
    part->hash = digest_span(digest);
    snapshot_was_read(&service->snapshot, request->offset + service->slice.size, now_ms);
    service->snapshot.bytes += service->slice.size;
    return ERR_NONE;
}

enum err snapshot_service_read(struct snapshot_service *service, uint32_t neighbour,
                               const struct message_snapshot_read *request, uint64_t now_ms)
{
    struct message reply = {.type = MESSAGE_SNAPSHOT_PART};
    struct message_snapshot_part *part = &reply.snapshot_part;
    struct snapshot_dir *snapshot_dir = NULL;
    struct digest digest;
    const struct segment_set *segments = service->segments;
    const struct state_writer *writer = service->writer;
    const struct snapshot_limits limits = {
        segments->applied, segments->count > 0 ? segments->handles[0]->first : 0, writer->written,
        request->least_index, writer->buffer.at.keep_index};
    enum err err = writer->lost ? ERR_BEHIND : check_segments(service);
    if (err == ERR_NONE && request->id.size == 0 && has_damage(segments))
        err = ERR_CORRUPT; /* until it is repaired */
    if (err == ERR_NONE)
        err = snapshot_get(&service->snapshot, request->id, &limits, now_ms, &snapshot_dir);
    if (err == ERR_NONE)
        err = fill_part(service, snapshot_dir, request, part, &digest, now_ms);
    part->ticket = request->ticket;
    part->offset = request->offset;
    part->error = error_text(err);
    link_notify(service->link, neighbour, &reply);
    return ERR_NONE;
}

/* ---- receiving ------------------------------------------------------------------------------- */

static void request_install(struct snapshot_service *service, uint64_t index, uint64_t term,
                            const char *newest)
{
    struct work_item *item = bytes_zeroed(1, sizeof *item);
    item->kind = WORK_INSTALL;
    item->first = service->installing;
    item->index = index;
    item->last = term;
    item->path = bytes_zeroed(1, SEGMENT_NAME_MAX);
    memcpy(item->path, newest, strlen(newest));
    queue_push_now(&service->context->queues->journal, item, sizeof *item);
}

static enum err stage(struct snapshot_service *service)
{
    char newest[SEGMENT_NAME_MAX];
    uint64_t index = service->incoming.manifest.index, term = service->incoming.manifest.term;
    const struct storage_context *context = service->context;
    uint64_t generation = generation_next(context->base->data, context->found->generation);
    TRY(snapshot_stage_build(&service->incoming, generation, newest));
    service->installing = generation;
    request_install(service, index, term, newest);
    return ERR_NONE;
}

static enum err receive_slice(struct snapshot_service *service,
                              const struct message_snapshot_write *request)
{
    const struct snapshot_slice slice = {.id = request->id,
                                         .head = request->head,
                                         .size = request->size,
                                         .offset = request->offset,
                                         .data = request->data,
                                         .digest = request->hash};
    service->received_ms = clock_now_ms();
    TRY(snapshot_receive_write(&service->incoming, &slice));
    return snapshot_receive_is_complete(&service->incoming) ? stage(service) : ERR_NONE;
}

enum err snapshot_service_write(struct snapshot_service *service, uint32_t neighbour,
                                const struct message_snapshot_write *request)
{
    struct message reply = {.type = MESSAGE_SNAPSHOT_WRITTEN};
    struct message_snapshot_written *written = &reply.snapshot_written;
    enum err err = service->installing ? ERR_NONE : receive_slice(service, request);
    written->id = request->id;
    written->size = request->size;
    written->offset = service->installing ? request->size : service->incoming.offset;
    written->error = error_text(err);
    link_notify(service->link, neighbour, &reply);
    return err == ERR_IO ? ERR_IO : ERR_NONE;
}

enum err snapshot_service_on_refused(struct snapshot_service *service, enum err reason)
{
    char *home = generation_home(service->context->base->data, service->installing);
    log_warn("snapshot_not_installed", kv_err(reason), kv_u64("generation", service->installing));
    enum err err = generation_remove(home);
    bytes_free(home);
    service->installing = 0;
    return err;
}
