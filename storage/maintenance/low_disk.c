#include "storage/maintenance/low_disk.h"

#include "common/log.h"
#include "storage/file/disk_space.h"
#include "storage/state/state_damage.h"
#include "storage/state/state_shrink.h"

enum {
    PAUSE_MS = 1000,
    /* Extra space to free, so that the next few writes do not cause low disk space again. */
    HEADROOM_BYTES = 64 << 20,
    /* Past values (overwritten values kept for reads of past states) are discarded only if they
     * total at least this many bytes. */
    WORTHWHILE_BYTES = 4 << 20,
    WAL_BYTES_MAX = 8 << 20,
};

static uint64_t missing_bytes(const struct state_writer *writer)
{
    struct disk_usage disk = disk_space_usage(writer->state.store.path);
    uint64_t low_bytes = writer->past.base.low_bytes;
    return disk.total_bytes > 0 ? low_bytes - min_u64(disk.free_bytes, low_bytes) : 0;
}

/* Releases free pages and empties the WAL. The WAL must be emptied because relocated pages are
 * written to the WAL, and only a checkpoint truncates the database file. */
static enum err shrink(struct low_disk *low, struct store *store)
{
    bool done = true;
    if (disk_space_is_free(store->path, DISK_SPACE_MARGIN_BYTES))
        TRY(state_shrink_fully(store, &done));
    if (disk_space_of_file(store->path, "-wal") > (done ? 0 : WAL_BYTES_MAX))
        TRY(store_empty_wal(store));
    low->phase = done ? LOW_DISK_MEASURE : LOW_DISK_SHRINK;
    low->pass = (struct past_discard){0};
    return ERR_NONE;
}

static enum err continue_pass(struct low_disk *low, struct state_writer *writer)
{
    if (!disk_space_is_free(writer->state.store.path, DISK_SPACE_MARGIN_BYTES))
        return ERR_NOSPACE;
    return past_discard_step(&low->pass, &writer->past.base, &writer->state.tables,
                             writer->buffer.at.last_id);
}

/* Measures the past values, and decides whether to discard them. Discarding is worthwhile even if
 * they total only half of the bytes that must be freed, because a row can occupy twice its size on
 * disk. */
static enum err measure(struct low_disk *low, struct state_writer *writer)
{
    TRY(continue_pass(low, writer));
    if (!low->pass.done)
        return ERR_NONE;
    uint64_t missing = missing_bytes(writer);
    bool helps = missing > 0 && low->pass.bytes >= max_u64(missing / 2, WORTHWHILE_BYTES);
    low->phase = helps ? LOW_DISK_DISCARD : LOW_DISK_IDLE;
    low->pass = (struct past_discard){.wanted_bytes = missing + HEADROOM_BYTES,
                                      .only_large = low->pass.has_large};
    return ERR_NONE;
}

static enum err discard(struct low_disk *low, struct state_writer *writer)
{
    TRY(continue_pass(low, writer));
    if (!low->pass.done)
        return ERR_NONE;
    log_warn("past_values_lost", kv_err(ERR_NOSPACE), kv_u64("bytes", low->pass.bytes));
    low->phase = LOW_DISK_SHRINK;
    return ERR_NONE;
}

static enum err take_step(struct low_disk *low, struct state_writer *writer, uint64_t now_ms)
{
    switch (low->phase) {
    case LOW_DISK_SHRINK:
        return shrink(low, &writer->state.store);
    case LOW_DISK_MEASURE:
        return measure(low, writer);
    case LOW_DISK_DISCARD:
        return discard(low, writer);
    default:
        low->began_ms = now_ms;
        low->phase = missing_bytes(writer) > 0 ? LOW_DISK_SHRINK : LOW_DISK_IDLE;
        return ERR_NONE;
    }
}

enum err low_disk_step(struct low_disk *low, struct state_writer *writer, uint64_t now_ms)
{
    enum err err = take_step(low, writer, now_ms);
    if (err != ERR_NONE)
        low->phase = LOW_DISK_IDLE;
    /* Pause for at least as long as the finished round took, so that other work gets at least half
     * of the time. */
    if (low->phase == LOW_DISK_IDLE)
        low->due_ms = now_ms + max_u64(PAUSE_MS, now_ms - low->began_ms);
    if (err == ERR_NOSPACE || err == ERR_BUSY || err == ERR_LOCKED)
        return ERR_NONE;
    return state_damage_on_corrupt(writer->state.store.path, err);
}
