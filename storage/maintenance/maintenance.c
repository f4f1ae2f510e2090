#include "storage/maintenance/maintenance.h"

#include "common/log.h"
#include "storage/keys/deleted_keys.h"
#include "storage/state/state_damage.h"

enum { REPAIR_STEPS = 4 };

bool maintenance_is_urgent(uint32_t files, size_t bytes)
{
    return files > MAINTENANCE_UNSEALED_MAX || bytes > MAINTENANCE_QUEUE_BYTES_MAX;
}

uint32_t maintenance_steps(uint32_t files, uint64_t taken)
{
    uint64_t more = files > MAINTENANCE_UNSEALED_MAX ? 2 * taken / MAINTENANCE_STEP_BYTES + 1 : 0;
    return MAINTENANCE_STEPS_MIN + (uint32_t)more;
}

/* A trim has two rows to handle for each key: its value in the segment, and the value that it
 * replaced (past_values.h). It has one for each tag (trimmed_tags.h). A deletion is one row. */
uint32_t maintenance_steps_for_buffer(uint32_t unsealed, uint32_t trimmed, bool is_forgetting,
                                      const struct state_buffer *buffer)
{
    uint32_t key_rows = (trimmed > 0 ? 2 : 0) + (is_forgetting ? 1 : 0);
    uint32_t cost = key_rows * buffer->collection.keys.count / KEY_TABLES_STEP_ROWS +
                    (trimmed > 0 ? buffer->tags.count / TRIMMED_TAGS_STEP : 0);
    return (uint32_t)max_u64(maintenance_steps(unsealed + trimmed, buffer->bytes),
                             MAINTENANCE_STEPS_MIN + 2 * cost);
}

void maintenance_open(struct maintenance *maintenance, uint64_t spare_bytes)
{
    segment_repair_open(&maintenance->repair, spare_bytes);
    maintenance->purge.spare_bytes = spare_bytes;
}

void maintenance_close(struct maintenance *maintenance)
{
    sealer_close(&maintenance->sealer);
    scrub_close(&maintenance->scrub);
    segment_repair_close(&maintenance->repair);
    value_repair_close(&maintenance->values);
    segment_purge_close(&maintenance->purge);
    key_reindex_close(&maintenance->reindex);
}

static enum err copy_index(struct index_job *job)
{
    TRY(index_file_load(job->handle->path, &job->index));
    return index_job_write(job, &job->index, &job->handle->summary.file);
}

/* A snapshot that is made during the job links to the corrupt file, so the count rises only here.
 */
static enum err replace_index(struct index_job *job, enum err err)
{
    struct segment_set *segments = job->owner;
    if (err != ERR_NONE)
        return err == ERR_NOSPACE ? ERR_NONE : err;
    segments->reindexed++;
    return index_job_commit(job);
}

/* Writes the .index again from its intact parts. On a full disk the old one stays until the next
 * check. */
static enum err rewrite_index(struct segment_set *segments, struct segment_handle *handle)
{
    static const struct index_task task = {copy_index, replace_index};
    return index_job_start(&segments->job, &task, handle, segments);
}

/* A sealed segment and its index are repaired while the node runs. For other damage, the next
 * start rebuilds the state; a log that is damaged where it is still written is cut
 * before the damage, and the node gets another incarnation (I18). */
static enum err handle_damage(enum scrub_damage damage, struct segment_set *segments,
                              struct segment_handle *handle, struct state_writer *writer)
{
    switch (damage) {
    case SCRUB_SEGMENT_DAMAGED:
        log_error("segment_damaged", kv_text("path", handle->path), kv_u64("first", handle->first));
        handle->damaged = true;
        segments->changed++;
        return ERR_NONE;
    case SCRUB_INDEX_DAMAGED:
        handle->index_damaged = true;
        return ERR_NONE;
    case SCRUB_TIMES_DAMAGED:
        log_error("index_times_damaged", kv_text("path", handle->path));
        return rewrite_index(segments, handle);
    case SCRUB_KEYS_DAMAGED:
        log_error("index_keys_damaged", kv_text("path", handle->path));
        return rewrite_index(segments, handle);
    case SCRUB_LOG_DAMAGED:
        log_error("log_damaged", kv_text("path", handle->path), kv_u64("first", handle->first));
        return ERR_IO;
    case SCRUB_STATE_DAMAGED:
        TRY(state_damage_mark(writer->state.store.path));
        return ERR_IO;
    default:
        return ERR_NONE;
    }
}

static enum err scrub(struct maintenance *maintenance, struct segment_set *segments,
                      struct state_writer *writer, uint64_t now_ms)
{
    enum scrub_damage damage;
    struct segment_handle *handle;
    TRY(scrub_step(&maintenance->scrub, segments, &writer->state, now_ms, &damage, &handle));
    return handle_damage(damage, segments, handle, writer);
}

static enum err purge(struct maintenance *maintenance, struct segment_set *segments,
                      struct state_writer *writer, uint64_t now_ms)
{
    bool met_damage;
    TRY(segment_purge_step(&maintenance->purge, segments, writer, now_ms, &met_damage));
    if (met_damage && !segments->handles[0]->damaged)
        scrub_start_now(&maintenance->scrub);
    return ERR_NONE;
}

static enum err remove_deletions(struct maintenance *maintenance, struct state_writer *writer,
                                 uint64_t now_ms)
{
    const char *path = writer->state.store.path;
    bool done = false;
    enum err err = ERR_NOSPACE;
    if (state_writer_has_space(writer))
        err = deleted_keys_remove(&writer->state.tables, writer->written_at.forgotten_id, &done);
    maintenance->has_removed = true;
    if (err == ERR_NOSPACE)
        maintenance->remove_not_before_ms = now_ms + STATE_WRITER_FULL_MS;
    else if (done)
        maintenance->removed_id = writer->written_at.forgotten_id;
    return err == ERR_NOSPACE ? ERR_NONE : state_damage_on_corrupt(path, err);
}

static bool may_shrink(const struct maintenance *maintenance, const struct state_writer *writer)
{
    return maintenance->shrink == STATE_SHRINK_RUNNING || maintenance->has_removed ||
           maintenance->shrink_flushes != writer->flushes;
}

/* Moving pages needs room in the WAL, so on a full disk the next flush is awaited. */
static enum err shrink(struct maintenance *maintenance, struct state_writer *writer)
{
    struct store *store = &writer->state.store;
    maintenance->has_removed = false;
    maintenance->shrink_flushes = writer->flushes;
    if (!state_writer_has_space(writer)) {
        maintenance->shrink = STATE_SHRINK_IDLE;
        return ERR_NONE;
    }
    enum err err = state_shrink_step(store, &maintenance->shrink);
    writer->has_shrunk = writer->has_shrunk || maintenance->shrink == STATE_SHRINK_DONE;
    return err == ERR_NOSPACE ? ERR_NONE : state_damage_on_corrupt(store->path, err);
}

enum err maintenance_work(struct maintenance *maintenance, struct segment_set *segments,
                          struct state_writer *writer, uint64_t now_ms, bool *worked)
{
    struct segment_handle *handle = index_repair_next(&maintenance->indexes, segments, now_ms);
    *worked = !index_job_is_running(&segments->job);
    if (!*worked)
        return ERR_NONE;
    if (handle != NULL)
        return index_repair_step(&maintenance->indexes, segments, handle, &writer->state);
    if (trimmed_tags_due(&writer->trimmed, segments))
        return state_writer_record_trim(writer, segments);
    if (segment_purge_due(&maintenance->purge, segments, writer, now_ms))
        return purge(maintenance, segments, writer, now_ms);
    /* Under full load there is always a segment to seal, so the check shares the sealer's steps. */
    bool is_checking = segment_purge_needs_check(&maintenance->purge, segments, writer);
    if (is_checking)
        TRY(segment_purge_check(&maintenance->purge, writer));
    if (sealer_due(&maintenance->sealer, segments, writer->durable, now_ms))
        return sealer_step(&maintenance->sealer, segments, now_ms);
    if (segment_repair_due(&maintenance->repair, segments, now_ms))
        return segment_repair_step(&maintenance->repair, segments, now_ms);
    if (value_repair_due(&maintenance->values, segments, now_ms))
        return value_repair_step(&maintenance->values, segments, writer, now_ms);
    if (is_checking)
        return ERR_NONE;
    if (may_shrink(maintenance, writer)) {
        TRY(shrink(maintenance, writer));
        if (maintenance->shrink != STATE_SHRINK_IDLE)
            return ERR_NONE;
    }
    if (maintenance->removed_id < writer->written_at.forgotten_id &&
        now_ms >= maintenance->remove_not_before_ms)
        return remove_deletions(maintenance, writer, now_ms);
    if (now_ms >= maintenance->low_disk.due_ms)
        return low_disk_step(&maintenance->low_disk, writer, now_ms);
    if (scrub_due(&maintenance->scrub, now_ms))
        return scrub(maintenance, segments, writer, now_ms);
    if (key_reindex_due(&maintenance->reindex, segments, now_ms))
        return key_reindex_step(&maintenance->reindex, segments, now_ms);
    if (state_writer_sweep_due(writer, now_ms)) {
        maintenance->has_removed = true;
        return state_writer_sweep_tags(writer, now_ms);
    }
    *worked = false;
    return ERR_NONE;
}

void maintenance_scrub_now(struct maintenance *maintenance, const char *event, uint64_t where)
{
    log_error(event, kv_u64("at", where));
    scrub_start_now(&maintenance->scrub);
}

enum err maintenance_entry_damaged(struct maintenance *maintenance, struct segment_set *segments,
                                   const struct state_writer *writer, uint64_t index)
{
    const struct segment_handle *handle = segment_set_find(segments, index);
    maintenance_scrub_now(maintenance, "fetch_corrupt", index);
    if (writer->lost || index <= writer->written || handle == NULL || !handle->sealed)
        return ERR_NONE;
    TRY(state_damage_mark_lost(writer->state.store.path, index));
    return ERR_IO;
}

void maintenance_forget_file(struct maintenance *maintenance, const char *path)
{
    sealer_forget(&maintenance->sealer, path);
}

enum err maintenance_continue_repair(struct maintenance *maintenance, struct segment_set *segments,
                                     struct span entries, uint64_t now_ms, uint64_t *from,
                                     uint64_t *to)
{
    TRY(segment_repair_add(&maintenance->repair, entries, now_ms));
    /* Some steps further, so that the reply can already name the next range. */
    for (int i = 0; i < REPAIR_STEPS && segment_repair_due(&maintenance->repair, segments, now_ms);
         i++)
        TRY(segment_repair_step(&maintenance->repair, segments, now_ms));
    if (!segment_repair_missing(&maintenance->repair, from, to))
        *from = *to = entries.size == 0 && maintenance->values.key.size > 0
                          ? maintenance->values.next - 1
                          : 0;
    return ERR_NONE;
}
