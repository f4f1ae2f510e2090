#include "storage/maintenance/index_repair.h"

#include "common/clock.h"
#include "common/log.h"
#include "storage/file/disk_space.h"
#include "storage/flush/index_rebuild.h"
#include "storage/state/saved_runs.h"

/* A repair step blocks reads, so each step is followed by a pause of PAUSE_FACTOR times its
 * duration. */
enum { PAUSE_FACTOR = 4 };

/* Rebuilds the index in the job's thread. It opens its own connection to state.db, because the
 * state thread's connection is in use. */
static enum err rebuild(struct index_job *job)
{
    const struct index_repair *repair = job->owner;
    SCOPED(state) state = {0};
    TRY(state_open_reader(&state, repair->state_path));
    TRY(index_rebuild_segment(job->handle, &state, &job->index));
    return index_job_write(job, &job->index, &job->handle->summary.file);
}

static enum err finish_rebuild(struct index_job *job, enum err err)
{
    struct index_repair *repair = job->owner;
    if (err == ERR_NONE)
        err = index_job_commit(job);
    if (err != ERR_NONE) {
        log_error("index_not_repaired", kv_text("path", job->handle->path), kv_err(err));
        return err == ERR_IO || err == ERR_NOMEM ? err : ERR_NONE;
    }
    log_info("index_repaired", kv_text("path", job->handle->path));
    repair->segments->reindexed++;
    return ERR_NONE;
}

static enum err start_rebuild(struct index_repair *repair, struct segment_set *segments,
                              struct segment_handle *handle, const struct state *state)
{
    static const struct index_task task = {rebuild, finish_rebuild};
    log_error("index_damaged", kv_text("path", handle->path));
    handle->index_damaged = false;
    repair->segments = segments;
    repair->state_path = state->store.path;
    return index_job_start(&segments->job, &task, handle, repair);
}

static enum err save_runs(const struct segment_set *segments, struct segment_handle *handle,
                          struct store *store)
{
    SCOPED(index_reader) reader = {0};
    SCOPED(segment_index) index = {0};
    uint64_t last;
    handle->runs_saved = true;
    enum err err = saved_runs_read(store, handle->first, &last, NULL);
    if (err != ERR_NOT_FOUND)
        return err;
    if (!disk_space_is_free(store->path, DISK_SPACE_MARGIN_BYTES))
        return ERR_NOSPACE;
    if (index_reader_open(&reader, handle->path, &handle->summary) != ERR_NONE ||
        index_reader_load_runs(&reader, &index) != ERR_NONE) {
        handle->index_damaged = true;
        return ERR_NONE;
    }
    return saved_runs_write(store, handle->first, handle->last, &index,
                            segments->handles[0]->first);
}

struct segment_handle *index_repair_next(const struct index_repair *repair,
                                         const struct segment_set *segments, uint64_t now_ms)
{
    for (uint32_t slot = 0; slot < segments->count && now_ms >= repair->not_before_ms; slot++) {
        struct segment_handle *handle = segments->handles[slot];
        if (handle->index_damaged ? !handle->damaged : handle->indexed && !handle->runs_saved)
            return handle;
    }
    return NULL;
}

enum err index_repair_step(struct index_repair *repair, struct segment_set *segments,
                           struct segment_handle *handle, struct state *state)
{
    uint64_t begin_ms = clock_now_ms();
    enum err err = handle->index_damaged ? start_rebuild(repair, segments, handle, state)
                                         : save_runs(segments, handle, &state->store);
    uint64_t end_ms = clock_now_ms();
    repair->not_before_ms = end_ms + PAUSE_FACTOR * (end_ms - begin_ms);
    return err == ERR_CORRUPT || err == ERR_NOSPACE ? ERR_NONE : err;
}
