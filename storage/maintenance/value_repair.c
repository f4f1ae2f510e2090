#include "storage/maintenance/value_repair.h"

#include "common/log.h"
#include "storage/state/state_damage.h"

/* How long to wait for other servers to send a value; also the pause between two searches. */
enum { WAIT_MS = 10000 };

static const struct segment_handle *next_corrupt(const struct segment_set *segments, uint64_t index)
{
    for (uint32_t slot = 0; slot < segments->count; slot++)
        if (segments->handles[slot]->damaged && segments->handles[slot]->last >= index)
            return segments->handles[slot];
    return NULL;
}

static enum err search(struct value_repair *repair, struct segment_set *segments,
                       struct state_keys *keys, uint64_t now_ms)
{
    const struct segment_handle *handle = next_corrupt(segments, repair->next);
    bytes_clear(&repair->key);
    repair->next = handle != NULL ? max_u64(repair->next, handle->first) : 0;
    if (handle != NULL)
        TRY(log_values_find_corrupt(keys, segments, &repair->next, handle->last, &repair->key));
    if (handle == NULL || repair->key.size > 0)
        repair->not_before_ms = now_ms + WAIT_MS;
    return ERR_NONE;
}

static enum err store_row(struct value_repair *repair, struct state_keys *keys)
{
    enum err err = log_values_replace(keys, bytes_span(&repair->key), bytes_span(&repair->row));
    bytes_close(&repair->row);
    if (err != ERR_NONE)
        return err == ERR_NOT_FOUND || err == ERR_NOSPACE ? ERR_NONE : err;
    log_warn("value_repaired", kv_u64("index", repair->next - 1));
    bytes_clear(&repair->key);
    repair->not_before_ms = 0;
    return ERR_NONE;
}

void value_repair_close(struct value_repair *repair)
{
    bytes_close(&repair->key);
    bytes_close(&repair->row);
}

void value_repair_add(struct value_repair *repair, struct span row)
{
    if (repair->key.size > 0 && repair->row.size == 0)
        bytes_append_span(&repair->row, row);
}

bool value_repair_due(const struct value_repair *repair, const struct segment_set *segments,
                      uint64_t now_ms)
{
    return repair->row.size > 0 || (now_ms >= repair->not_before_ms &&
                                    (repair->next != 0 || next_corrupt(segments, 0) != NULL));
}

enum err value_repair_step(struct value_repair *repair, struct segment_set *segments,
                           struct state_writer *writer, uint64_t now_ms)
{
    struct state_keys *keys = &writer->state.keys;
    enum err err =
        repair->row.size > 0 ? store_row(repair, keys) : search(repair, segments, keys, now_ms);
    return state_damage_on_corrupt(writer->state.store.path, err);
}
