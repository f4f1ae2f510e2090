#include "storage/offline/salvage_keys.h"

#include "protocol/log/change.h"
#include "storage/log/salvage_scan.h"
#include "storage/state/state_keys.h"
#include "storage/state/value_ref.h"

#include <stdlib.h>

void salvage_keys_close(struct salvage_keys *keys)
{
    bytes_free(keys->rows);
    bytes_close(&keys->own);
    *keys = (struct salvage_keys){0};
}

static void add(struct salvage_keys *keys, uint64_t id, struct span row, bool in_place)
{
    if (keys->count == keys->capacity) {
        keys->capacity = keys->capacity ? 2 * keys->capacity : 4096;
        keys->rows = bytes_resize(keys->rows, keys->capacity, sizeof *keys->rows);
    }
    keys->rows[keys->count++] =
        (struct salvage_key){id, in_place ? row.data : NULL, keys->own.size, row.size};
    if (!in_place)
        bytes_append_span(&keys->own, row);
}

/* Adds a row of the table `keys`: key, id, removed, row, crc. */
static bool add_row(void *owner, struct span payload, bool in_place)
{
    struct salvage_value values[5];
    if (!salvage_scan_values(payload, values, COUNT_OF(values)))
        return false;
    struct state_key row = {values[1].number, values[2].number != 0, values[3].bytes};
    if (!state_keys_is_intact(values[0].bytes, &row, (uint32_t)values[4].number))
        return false;
    if (value_ref_take(&row.row).index == 0) /* otherwise only the log has the value */
        add(owner, row.id, row.row, in_place);
    return true;
}

void salvage_keys_add(struct salvage_keys *keys, struct span file, struct span wal)
{
    salvage_scan_rows(file, wal, add_row, keys);
}

static int compare(const void *left, const void *right)
{
    const struct salvage_key *a = left, *b = right;
    return (a->id > b->id) - (a->id < b->id);
}

void salvage_keys_sort(struct salvage_keys *keys)
{
    size_t kept = 0;
    if (keys->count > 0)
        qsort(keys->rows, keys->count, sizeof *keys->rows, compare);
    for (size_t i = 0; i < keys->count; i++)
        if (kept == 0 || keys->rows[kept - 1].id != keys->rows[i].id)
            keys->rows[kept++] = keys->rows[i];
    keys->count = kept;
}

uint64_t salvage_keys_last(const struct salvage_keys *keys)
{
    return keys->count > 0 ? keys->rows[keys->count - 1].id : 0;
}

bool salvage_keys_next(struct salvage_keys *keys, uint64_t after, uint64_t below, struct span *row)
{
    while (keys->next < keys->count && keys->rows[keys->next].id <= after)
        keys->next++;
    if (keys->next == keys->count || keys->rows[keys->next].id >= below)
        return false;
    const struct salvage_key *found = &keys->rows[keys->next++];
    *row = SPAN(found->in_file != NULL ? found->in_file : keys->own.data + found->at, found->size);
    return true;
}
