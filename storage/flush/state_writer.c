#include "storage/flush/state_writer.h"

#include "common/clock.h"
#include "common/log.h"
#include "common/worker.h"
#include "storage/state/state_damage.h"
#include "storage/file/disk_space.h"
#include "storage/flush/index_rebuild.h"

#include <assert.h>
#include <limits.h>
#include <stdio.h>

/* Outcomes from this log index on are needed to rebuild the indexes that are in memory only. */
static uint64_t keep_index(struct segment_set *segments)
{
    const struct segment_handle *open = segment_set_first_unindexed(segments);
    return open != NULL ? open->first : segments->applied + 1;
}

static enum err open_state(struct state_writer *writer, const char *path,
                           const struct recovered *found, struct apply_mark *mark)
{
    if (state_damage_is_marked(path))
        return ERR_CORRUPT;
    TRY(state_open(&writer->state, path));
    TRY(state_read_mark(&writer->state, mark));
    TRY(state_tables_read(&writer->state.store, &writer->buffer.tables));
    TRY(trimmed_tags_open(&writer->trimmed, &writer->state.store));
    TRY(past_values_open(&writer->past, &writer->state.tables));
    TRY(state_open_reader(&writer->reader, path));
    return mark->index > found->last_index ? ERR_CORRUPT : ERR_NONE;
}

/* Replaces a damaged state, or one that disagrees with the log, by an empty one. If the beginning
 * of the log was cut, that is not possible: the next start runs without a state and waits for a
 * snapshot.
 *
 * The old file may have the last copy of a value that is corrupt in the log. It is therefore kept,
 * unless the log seems intact and the new state needs its space. */
static enum err replace_state(struct state_writer *writer, const char *home, const char *path,
                              const struct recovered *found, struct apply_mark *mark)
{
    if (found->first_index > 1) {
        TRY(state_damage_mark(path));
        return ERR_IO;
    }
    log_warn("state_made_anew", kv_text("path", path));
    state_close(&writer->reader);
    state_close(&writer->state);
    uint64_t needed_bytes = 2 * disk_space_of_file(path, "") + DISK_SPACE_RESERVE_BYTES;
    if (found->damage != NULL || disk_space_is_free(home, needed_bytes))
        TRY(state_damage_set_aside(home));
    TRY(state_remove(path));
    TRY(store_sync_directory(home));
    return open_state(writer, path, found, mark);
}

enum err state_writer_open(struct state_writer *writer, const char *home,
                           const struct recovered *found)
{
    char path[PATH_MAX];
    uint8_t key[HASH_KEY_SIZE];
    struct apply_mark mark = apply_empty_mark();
    if (snprintf(path, sizeof path, "%s/state.db", home) >= PATH_MAX)
        return ERR_CONFIG;
    writer->job = (struct flush_job){.state = &writer->state, .buffer = &writer->frozen};
    writer->lost = found->state_lost;
    writer->written = writer->durable = found->applied_index;
    if (writer->lost)
        return ERR_NONE;
    enum err err = open_state(writer, path, found, &mark);
    if (err == ERR_CORRUPT)
        err = replace_state(writer, home, path, found, &mark);
    TRY(err);
    random_fill(key, sizeof key);
    state_buffer_open(&writer->buffer, key, &mark);
    state_buffer_open(&writer->frozen, key, &mark);
    writer->written = mark.index;
    writer->durable = 0;
    writer->written_at = mark;
    return ERR_NONE;
}

enum err state_writer_open_segments(struct state_writer *writer, struct segment_set *segments,
                                    const struct recovered *found)
{
    TRY(segment_set_open(segments, found));
    if (writer->lost)
        return ERR_NONE;
    TRY(state_damage_on_corrupt(
        writer->state.store.path,
        index_rebuild(segments, &writer->state, &writer->written_at, &writer->past.base)));
    past_values_update(&writer->past, segments, writer->written_at.settings.feature_level);
    writer->flushed_ms = clock_now_ms();
    if (disk_space_of_file(writer->state.store.path, "-wal") >= STATE_WRITER_LONG_WAL_BYTES)
        return ERR_NONE;
    return state_writer_checkpoint(writer, writer->flushed_ms);
}

bool state_writer_has_space(const struct state_writer *writer)
{
    return disk_space_is_free(writer->state.store.path, DISK_SPACE_MARGIN_BYTES);
}

enum err state_writer_finish(struct state_writer *writer, struct segment_set *segments,
                             uint64_t now_ms)
{
    if (writer->lost || !state_writer_has_space(writer))
        return ERR_NONE;
    TRY(state_writer_flush(writer, segments, now_ms));
    TRY(state_writer_checkpoint(writer, now_ms));
    /* Otherwise the next start would copy the WAL again. */
    return store_empty_wal(&writer->state.store) == ERR_IO ? ERR_IO : ERR_NONE;
}

void state_writer_close(struct state_writer *writer)
{
    state_buffer_close(&writer->buffer);
    state_buffer_close(&writer->frozen);
    tag_sweep_close(&writer->sweep);
    state_close(&writer->reader);
    state_close(&writer->state);
    *writer = (struct state_writer){0};
}

static enum err add_changes(struct state_writer *writer, struct segment_set *segments,
                            const struct effect *effect, bool is_new)
{
    struct segment_index *index;
    struct effect_changes changes;
    TRY(segment_set_begin_changes(segments, effect, &index));
    effect_changes_begin(&changes, effect);
    while (effect_changes_next(&changes)) {
        if (is_new)
            state_buffer_add_change(&writer->buffer, &changes);
        segment_set_add_change(segments, index, &changes);
    }
    return effect_changes_end(&changes);
}

enum err state_writer_add_effects(struct state_writer *writer, struct segment_set *segments,
                                  struct span effects)
{
    enum { YIELD_EFFECTS = 16 };
    struct effect effect;
    for (uint32_t count = 1; effect_next(&effects, &effect); count++) {
        if (count % YIELD_EFFECTS == 0)
            worker_yield();
        bool is_new = state_buffer_add_effect(&writer->buffer, &effect);
        if (effect_has_changes(&effect))
            TRY(add_changes(writer, segments, &effect, is_new));
    }
    past_values_update(&writer->past, segments, writer->buffer.at.settings.feature_level);
    return effects.size == 0 ? ERR_NONE : ERR_CORRUPT;
}

static bool is_dirty(const struct state_writer *writer)
{
    return writer->buffer.dirty || writer->frozen.dirty;
}

struct flush_facts state_writer_facts(const struct state_writer *writer,
                                      struct segment_set *segments, uint64_t now_ms)
{
    const struct segment_handle *open = segment_set_first_unindexed(segments);
    return (struct flush_facts){
        .now_ms = now_ms,
        .is_dirty = is_dirty(writer),
        .is_full = state_buffer_is_full(&writer->buffer),
        .has_ttl = writer->buffer.has_ttl,
        .added_ms = writer->added_ms,
        .flushed_ms = writer->flushed_ms,
        .is_durable = writer->durable >= writer->written,
        .has_checkpointed = writer->checkpoints > 0,
        .has_moved_data = writer->has_copied || writer->has_shrunk,
        .seal_waits = open != NULL && open->last <= writer->written && open->last > writer->durable,
        .checkpoint_ms = writer->checkpoint_ms,
        .not_before_ms = writer->not_before_ms,
    };
}

void state_writer_begin_flush(struct state_writer *writer, struct segment_set *segments,
                              uint64_t now_ms)
{
    assert(!state_writer_is_busy(writer));
    writer->job.kind = FLUSH_JOB_FLUSH;
    writer->flushed_ms = now_ms;
    writer->frozen.past = writer->past.base;
    if (writer->frozen.dirty)
        return; /* the last flush found no room, and is repeated as it was */
    writer->job.keep_index = keep_index(segments);
    state_buffer_freeze(&writer->buffer, &writer->frozen);
}

void state_writer_begin_checkpoint(struct state_writer *writer)
{
    assert(!state_writer_is_busy(writer));
    writer->job.kind = FLUSH_JOB_CHECKPOINT;
}

static enum err end_flush(struct state_writer *writer, enum err err)
{
    if (err == ERR_NOSPACE)
        return ERR_NONE;
    TRY(err);
    writer->written = writer->frozen.at.index;
    writer->written_at = writer->frozen.at;
    writer->flushes++;
    state_buffer_clear(&writer->frozen);
    return ERR_NONE;
}

static enum err end_checkpoint(struct state_writer *writer, enum err err, uint64_t now_ms)
{
    if (err == ERR_BUSY || err == ERR_LOCKED || err == ERR_NOSPACE) {
        writer->not_before_ms =
            now_ms + (err == ERR_NOSPACE ? STATE_WRITER_FULL_MS : STATE_WRITER_RETRY_MS);
        return ERR_NONE;
    }
    TRY(err);
    writer->durable = writer->job.mark.index;
    writer->durable_at = writer->job.mark;
    writer->first_ref = writer->job.first_ref;
    writer->has_copied = writer->has_shrunk = false;
    writer->past.durable_index = writer->past.base.next_index;
    writer->checkpoint_ms = now_ms;
    writer->checkpoints++;
    return ERR_NONE;
}

enum err state_writer_end(struct state_writer *writer, uint64_t now_ms)
{
    struct flush_job *job = &writer->job;
    enum err err = job->kind == FLUSH_JOB_FLUSH ? end_flush(writer, job->err)
                                                : end_checkpoint(writer, job->err, now_ms);
    job->kind = FLUSH_JOB_NONE;
    job->is_cold = false;
    return state_damage_on_corrupt(writer->state.store.path, err);
}

enum err state_writer_flush(struct state_writer *writer, struct segment_set *segments,
                            uint64_t now_ms)
{
    while (is_dirty(writer)) {
        state_writer_begin_flush(writer, segments, now_ms);
        flush_job_run(&writer->job);
        TRY(state_writer_end(writer, now_ms));
        if (writer->frozen.dirty)
            break;
    }
    return ERR_NONE;
}

enum err state_writer_record_trim(struct state_writer *writer, struct segment_set *segments)
{
    struct store *store = &writer->state.store;
    if (state_writer_has_space(writer))
        return state_damage_on_corrupt(store->path,
                                       trimmed_tags_step(&writer->trimmed, store, segments));
    trimmed_tags_skip(&writer->trimmed, segments); /* deleting the segments is more urgent */
    return ERR_NONE;
}

bool state_writer_sweep_due(const struct state_writer *writer, uint64_t now_ms)
{
    return writer->sweep.done_id < writer->written_at.tags.forgotten_id &&
           now_ms >= writer->sweep_not_before_ms;
}

enum err state_writer_sweep_tags(struct state_writer *writer, uint64_t now_ms)
{
    enum err err = ERR_NOSPACE;
    if (state_writer_has_space(writer))
        err = tag_sweep_step(&writer->sweep, &writer->state, writer->written_at.tags.forgotten_id);
    if (err != ERR_NOSPACE)
        return state_damage_on_corrupt(writer->state.store.path, err);
    writer->sweep_not_before_ms = now_ms + STATE_WRITER_FULL_MS;
    return ERR_NONE;
}

enum err state_writer_copy_values(struct state_writer *writer, struct segment_set *segments,
                                  uint64_t last, uint64_t now_ms, struct log_values_step *step)
{
    enum err err = ERR_NOSPACE;
    if (state_writer_has_space(writer))
        err = log_values_copy(&writer->state.keys, segments, last, step);
    if (err == ERR_NOSPACE) {
        *step = (struct log_values_step){0};
        writer->not_before_ms = now_ms + STATE_WRITER_FULL_MS;
        return ERR_NONE;
    }
    TRY(state_damage_on_corrupt(writer->state.store.path, err));
    writer->has_copied = step->done;
    return ERR_NONE;
}

enum err state_writer_keep_past(struct state_writer *writer, struct segment_set *segments)
{
    enum err err =
        past_values_copy(&writer->past, &writer->buffer.collection, &writer->state, segments);
    if (err == ERR_NONE && past_values_has_passed(&writer->past, segments->handles[0]))
        writer->has_copied = true;
    if (err != ERR_NOSPACE && err != ERR_CORRUPT && err != ERR_NOT_FOUND)
        return err;
    log_warn("past_values_lost", kv_err(err), kv_u64("earliest_id", segments->last_id));
    past_values_give_up(&writer->past, segments);
    return ERR_NONE;
}

enum err state_writer_checkpoint(struct state_writer *writer, uint64_t now_ms)
{
    state_writer_begin_checkpoint(writer);
    flush_job_run(&writer->job);
    return state_writer_end(writer, now_ms);
}
