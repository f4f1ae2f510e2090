#include "storage/offline/salvage_records.h"

#include "protocol/log/entry.h"

#include <stdlib.h>

void salvage_records_close(struct salvage_records *records)
{
    for (size_t i = 0; i < records->own_count; i++)
        bytes_free(records->own[i]);
    bytes_free(records->own);
    bytes_free(records->at);
    *records = (struct salvage_records){0};
}

static const uint8_t *copy(struct salvage_records *records, struct span record)
{
    if (records->own_count == records->own_capacity) {
        records->own_capacity = records->own_capacity ? 2 * records->own_capacity : 64;
        records->own = bytes_resize(records->own, records->own_capacity, sizeof *records->own);
    }
    uint8_t *own = bytes_zeroed(1, record.size);
    memcpy(own, record.data, record.size);
    records->own[records->own_count++] = own;
    return own;
}

void salvage_records_add(struct salvage_records *records, struct span record, bool in_place)
{
    if (records->count == records->capacity) {
        records->capacity = records->capacity ? 2 * records->capacity : 4096;
        records->at = bytes_resize(records->at, records->capacity, sizeof *records->at);
    }
    records->at[records->count++] =
        (struct salvage_record){.index = entry_index_of(record),
                                .term = entry_term_of(record),
                                .record = in_place ? record.data : copy(records, record)};
}

/* By index, then the highest term first. */
static int compare(const void *left, const void *right)
{
    const struct salvage_record *a = left, *b = right;
    if (a->index != b->index)
        return a->index < b->index ? -1 : 1;
    if (a->term != b->term)
        return a->term > b->term ? -1 : 1;
    return 0;
}

void salvage_records_sort(struct salvage_records *records)
{
    uint64_t term = 0, index = 0;
    size_t kept = 0;
    if (records->count > 0)
        qsort(records->at, records->count, sizeof *records->at, compare);
    for (size_t i = 0; i < records->count; i++) {
        struct salvage_record record = records->at[i];
        bool is_first = record.index != index;
        bool is_duplicate = !is_first && kept > 0 && records->at[kept - 1].term == record.term;
        index = record.index;
        if (is_first && record.term >= term) {
            term = record.term;
            records->at[kept++] = record;
        } else {
            records->stale += !is_duplicate;
        }
    }
    records->count = kept;
}

struct span salvage_records_at(const struct salvage_records *records, size_t slot)
{
    const uint8_t *record = records->at[slot].record;
    return SPAN(record, entry_size(SPAN(record, ENTRY_SIZE_MAX)));
}
