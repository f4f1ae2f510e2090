#include "storage/maintenance/segment_purge.h"

#include "common/log.h"
#include "storage/file/disk_space.h"
#include "storage/maintenance/segment_repair.h"
#include "storage/state/state_damage.h"

/* Is this segment below the cut, if `state`, at `durable_index`, is durable? */
static bool is_cut(struct segment_set *segments, uint32_t slot, const struct apply_mark *state,
                   uint64_t durable_index)
{
    uint64_t first, next;
    if (slot + 1 >= segments->count || segments->handles[slot + 1]->first > durable_index)
        return false;
    struct segment_handle *handle = segments->handles[slot];
    if (!handle->indexed || handle->writer != NULL)
        return false;
    segment_set_ids(segments, handle, &first, &next);
    return next <= state->first_id && handle->last < state->keep_index &&
           handle->last <= durable_index;
}

static bool is_referred_to(const struct segment_handle *oldest, const struct state_writer *writer)
{
    return writer->first_ref <= oldest->last;
}

static enum err copy_values(struct segment_purge *purge, struct segment_set *segments,
                            struct state_writer *writer, uint64_t now_ms, bool *met_damage)
{
    struct log_values_step step;
    TRY(state_writer_copy_values(writer, segments, segments->handles[0]->last, now_ms, &step));
    purge->copied_bytes += step.copied;
    *met_damage = step.unreadable != 0;
    if (!*met_damage)
        return ERR_NONE;
    purge->not_before_ms = now_ms + SEGMENT_PURGE_RETRY_MS;
    log_error("value_damaged", kv_text("key", step.key),
              kv_text("path", segments->handles[0]->path), kv_u64("index", step.unreadable),
              kv_text("advice", "no log file is deleted until another server sends the value, or "
                                "the key is written or deleted"));
    return ERR_NONE;
}

static bool keeps_past(const struct segment_purge *purge, const struct state_writer *writer)
{
    uint64_t spare_bytes =
        writer->past.base.has_marks ? DISK_SPACE_MARGIN_BYTES : purge->spare_bytes;
    return writer->written_at.settings.feature_level >= SETTINGS_LEVEL_KEYS &&
           disk_space_is_free(writer->state.store.path, spare_bytes + DISK_SPACE_MARGIN_BYTES);
}

static bool waits_for_checkpoint(const struct segment_purge *purge,
                                 const struct segment_handle *oldest,
                                 const struct state_writer *writer)
{
    return past_values_has_passed(&writer->past, oldest) &&
           writer->past.durable_index <= oldest->last && keeps_past(purge, writer);
}

static void give_up_past(struct segment_set *segments, struct state_writer *writer)
{
    if (writer->written_at.settings.feature_level >= SETTINGS_LEVEL_KEYS)
        log_warn("past_values_lost", kv_err(ERR_NOSPACE), kv_u64("earliest_id", segments->last_id));
    past_values_give_up(&writer->past, segments);
}

/* Segments that begin up to this index are deleted only after a check of state.db. */
static uint64_t last_guarded_index(const struct state_writer *writer)
{
    return max_u64(1, writer->durable_at.erasure.index);
}

static enum err remove_oldest(struct segment_purge *purge, struct segment_set *segments)
{
    struct segment_handle *oldest = segments->handles[0];
    log_info("segment_cut", kv_text("path", oldest->path), kv_u64("last", oldest->last));
    segment_set_close_reader(oldest);
    TRY(segment_repair_remove_old_file(oldest->path));
    TRY(slow_delete_begin(&purge->deletion, oldest->path));
    TRY(index_file_remove(oldest->path)); /* it syncs the directory */
    segment_set_remove_oldest(segments);
    return ERR_NONE;
}

/* ---- public, in header order ---------------------------------------------------------------- */

void segment_purge_close(struct segment_purge *purge)
{
    slow_delete_close(&purge->deletion);
    state_check_close(&purge->check);
}

uint32_t segment_purge_backlog(struct segment_set *segments, const struct state_writer *writer)
{
    uint32_t count = 0;
    while (is_cut(segments, count, &writer->durable_at, writer->durable))
        count++;
    return count;
}

bool segment_purge_needs_check(const struct segment_purge *purge, struct segment_set *segments,
                               const struct state_writer *writer)
{
    if (!is_cut(segments, 0, &writer->durable_at, writer->durable))
        return false;
    uint64_t first = segments->handles[0]->first;
    return first > purge->checked_index && first <= last_guarded_index(writer) &&
           disk_space_is_free(writer->state.store.path,
                              purge->spare_bytes + DISK_SPACE_MARGIN_BYTES);
}

enum err segment_purge_check(struct segment_purge *purge, struct state_writer *writer)
{
    bool is_done = state_has_peers(&writer->state);
    if (!is_done)
        TRY(state_damage_on_corrupt(writer->state.store.path,
                                    state_check_step(&purge->check, &writer->state, &is_done)));
    if (is_done) {
        state_check_close(&purge->check);
        purge->checked_index = last_guarded_index(writer);
    }
    return ERR_NONE;
}

bool segment_purge_due(const struct segment_purge *purge, struct segment_set *segments,
                       const struct state_writer *writer, uint64_t now_ms)
{
    if (purge->deletion.path != NULL)
        return true;
    if (!is_cut(segments, 0, &writer->durable_at, writer->durable) ||
        segment_purge_needs_check(purge, segments, writer))
        return false;
    if (!is_referred_to(segments->handles[0], writer))
        return !waits_for_checkpoint(purge, segments->handles[0], writer);
    return now_ms >= purge->not_before_ms && now_ms >= writer->not_before_ms;
}

bool segment_purge_needs_checkpoint(struct segment_set *segments, const struct state_writer *writer)
{
    return is_cut(segments, 0, &writer->written_at, writer->written) &&
           !is_cut(segments, 0, &writer->durable_at, writer->durable);
}

enum err segment_purge_step(struct segment_purge *purge, struct segment_set *segments,
                            struct state_writer *writer, uint64_t now_ms, bool *met_damage)
{
    *met_damage = false;
    if (purge->deletion.path != NULL)
        return slow_delete_step(&purge->deletion);
    if (is_referred_to(segments->handles[0], writer))
        return copy_values(purge, segments, writer, now_ms, met_damage);
    bool has_passed = past_values_has_passed(&writer->past, segments->handles[0]);
    if (!has_passed && keeps_past(purge, writer))
        return state_writer_keep_past(writer, segments);
    if (!has_passed)
        give_up_past(segments, writer);
    return remove_oldest(purge, segments);
}
