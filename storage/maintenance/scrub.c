#include "storage/maintenance/scrub.h"

#include "common/clock.h"
#include "common/log.h"

enum { ROWS_BYTES = 256 << 10 };

void scrub_close(struct scrub *scrub)
{
    file_digest_close(&scrub->digest);
    state_check_close(&scrub->state);
    bytes_close(&scrub->rows);
    *scrub = (struct scrub){0};
}

void scrub_start_now(struct scrub *scrub)
{
    scrub->urgent_passes = 2; /* the rest of this one, and a whole one */
    scrub->due_ms = 0;
}

bool scrub_due(const struct scrub *scrub, uint64_t now_ms)
{
    return now_ms >= scrub->due_ms;
}

/* ---- the log --------------------------------------------------------------------------------- */

static void leave_segment(struct scrub *scrub, const struct segment_handle *handle)
{
    file_digest_close(&scrub->digest);
    scrub->next_index = handle->last == UINT64_MAX ? UINT64_MAX : handle->last + 1;
    scrub->phase = SCRUB_NEXT_SEGMENT;
}

/* The oldest one if the current one was cut. NULL: no more. */
static struct segment_handle *current_segment(const struct scrub *scrub,
                                              struct segment_set *segments)
{
    for (uint32_t slot = 0; slot < segments->count; slot++)
        if (segments->handles[slot]->first >= scrub->next_index)
            return segments->handles[slot];
    return NULL;
}

static enum err begin_segment(struct scrub *scrub, struct segment_handle *handle)
{
    scrub->next_index = scrub->index = handle->first;
    scrub->phase = handle->indexed ? SCRUB_SEALED_FILE : SCRUB_LOG_ROWS;
    if (!handle->indexed)
        return ERR_NONE;
    if (handle->damaged) { /* known, and under repair */
        leave_segment(scrub, handle);
        return ERR_NONE;
    }
    return file_digest_begin(&scrub->digest, handle->path, handle->summary.file.size);
}

static enum err check_index(struct index_job *job)
{
    struct scrub *scrub = job->owner;
    enum err err = index_file_load(job->handle->path, &job->index);
    if (err == ERR_NONE)
        err = index_summary_read(job->handle->path, &job->draft);
    if (err == ERR_NOMEM)
        return err;
    if (err != ERR_NONE) /* a corrupt header or schema can cause any error */
        scrub->index_damage = SCRUB_INDEX_DAMAGED;
    else if (job->draft.times_damaged)
        scrub->index_damage = SCRUB_TIMES_DAMAGED;
    else if (index_file_has_corrupt_keys(&job->draft, &job->index))
        scrub->index_damage = SCRUB_KEYS_DAMAGED;
    else
        scrub->index_damage = SCRUB_NO_DAMAGE;
    return ERR_NONE;
}

static enum err leave_sealed(struct scrub *scrub, struct segment_handle *handle,
                             enum scrub_damage found, enum scrub_damage *damage)
{
    *damage = found;
    handle->runs_saved = false;
    leave_segment(scrub, handle);
    return ERR_NONE;
}

static enum err check_file(struct scrub *scrub, struct segment_set *segments,
                           struct segment_handle *handle, enum scrub_damage *damage)
{
    static const struct index_task task = {.work = check_index};
    struct digest found;
    bool done;
    TRY(file_digest_step(&scrub->digest, &found, &done));
    if (!done)
        return ERR_NONE;
    if (!digest_equal(&found, &handle->summary.file))
        return leave_sealed(scrub, handle, SCRUB_SEGMENT_DAMAGED, damage);
    scrub->phase = SCRUB_INDEX_FILE;
    return index_job_start(&segments->job, &task, handle, scrub);
}

/* Only rows that are applied: later ones may still be replaced. */
static enum err check_rows(struct scrub *scrub, struct segment_set *segments,
                           struct segment_handle *handle, enum scrub_damage *damage)
{
    uint64_t end = handle->last < segments->applied ? handle->last : segments->applied;
    uint32_t count = 0;
    if (scrub->index > end) {
        leave_segment(scrub, handle);
        return ERR_NONE;
    }
    bytes_clear(&scrub->rows);
    enum err err = segment_set_read(segments, scrub->index, end, ROWS_BYTES, &scrub->rows);
    if (err == ERR_NONE)
        err = entry_count(bytes_span(&scrub->rows), &count);
    scrub->index += count;
    if (err == ERR_NONE)
        return ERR_NONE;
    leave_segment(scrub, handle);
    if (err != ERR_CORRUPT && err != ERR_NOT_FOUND && err != ERR_BAD_MESSAGE)
        return err;
    *damage = SCRUB_LOG_DAMAGED;
    return ERR_NONE;
}

static enum err check_log(struct scrub *scrub, struct segment_set *segments,
                          enum scrub_damage *damage, struct segment_handle **found)
{
    struct segment_handle *handle = current_segment(scrub, segments);
    if (handle == NULL) {
        scrub->phase = SCRUB_STATE_ROWS;
        return ERR_NONE;
    }
    if (handle->first != scrub->next_index) /* the current one was cut */
        leave_segment(scrub, &(struct segment_handle){.last = handle->first - 1});
    if (scrub->phase == SCRUB_LOG_ROWS && handle->indexed) /* it has been sealed meanwhile */
        scrub->phase = SCRUB_NEXT_SEGMENT;
    *found = handle;
    switch (scrub->phase) {
    case SCRUB_SEALED_FILE:
        return check_file(scrub, segments, handle, damage);
    case SCRUB_INDEX_FILE:
        return leave_sealed(scrub, handle, scrub->index_damage, damage);
    case SCRUB_LOG_ROWS:
        return check_rows(scrub, segments, handle, damage);
    default:
        return begin_segment(scrub, handle);
    }
}

/* ---- the state ------------------------------------------------------------------------------- */

static enum err check_state(struct scrub *scrub, struct state *state, enum scrub_damage *damage)
{
    bool done;
    enum err err = state_check_step(&scrub->state, state, &done);
    if (err == ERR_NONE && !done)
        return ERR_NONE;
    if (err == ERR_CORRUPT)
        *damage = SCRUB_STATE_DAMAGED;
    state_check_close(&scrub->state);
    scrub->phase = SCRUB_NEXT_SEGMENT;
    scrub->next_index = 0;
    scrub->passes++;
    scrub->urgent_passes -= scrub->urgent_passes > 0;
    return err == ERR_CORRUPT ? ERR_NONE : err;
}

/* Rows that are not in memory take a hundred times as long, and this thread has other work. */
static uint64_t pause_ms(uint64_t took_ms)
{
    return took_ms * SCRUB_SLICE_PAUSES > SCRUB_SLICE_PAUSE_MS ? took_ms * SCRUB_SLICE_PAUSES
                                                               : SCRUB_SLICE_PAUSE_MS;
}

enum err scrub_step(struct scrub *scrub, struct segment_set *segments, struct state *state,
                    uint64_t now_ms, enum scrub_damage *damage, struct segment_handle **handle)
{
    uint64_t passes = scrub->passes, begin_ms = clock_now_ms();
    *damage = SCRUB_NO_DAMAGE;
    *handle = NULL;
    scrub->state.first_index = segments->count > 0 ? segments->handles[0]->first : 0;
    bool in_log = scrub->phase != SCRUB_STATE_ROWS;
    enum err err =
        in_log ? check_log(scrub, segments, damage, handle) : check_state(scrub, state, damage);
    scrub->damage += *damage != SCRUB_NO_DAMAGE;
    scrub->due_ms = scrub->urgent_passes > 0  ? 0
                    : scrub->passes != passes ? now_ms + SCRUB_PASS_PAUSE_MS
                                              : now_ms + pause_ms(clock_now_ms() - begin_ms);
    return err;
}
