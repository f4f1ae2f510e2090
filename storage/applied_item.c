#include "storage/applied_item.h"

#include <assert.h>

_Static_assert((int)APPLY_TABLE_COUNT <= WORK_TABLES_MAX, "an item has place for every table");

struct work_item *applied_item_new(const struct apply *apply, uint64_t first, struct span configs,
                                   struct span consumers, struct blob *effects)
{
    SCOPED(bytes) records = {0};
    bytes_append(&records, &apply->at, sizeof apply->at);
    bytes_append_span(&records, configs);
    struct work_item *item = bytes_zeroed(1, sizeof *item);
    item->kind = WORK_APPLIED;
    item->first = first;
    item->last = item->index = apply->at.index;
    item->records = blob_copy(bytes_span(&records));
    item->effects = blob_acquire(effects);
    item->consumers = consumers.size > 0 ? blob_copy(consumers) : NULL;
    for (uint32_t table = 0; table < APPLY_TABLE_COUNT; table++)
        if (apply->tables.changed[table] >= first)
            item->tables[table] = blob_copy(apply_tables_save(&apply->tables, table));
    return item;
}

enum err applied_item_take(const struct work_item *item, struct state_buffer *buffer)
{
    struct apply_mark at;
    struct span rest = blob_span(item->records), record;
    assert(rest.size >= sizeof at);
    memcpy(&at, rest.data, sizeof at);
    rest = SPAN(rest.data + sizeof at, rest.size - sizeof at);
    while (entry_next(&rest, &record))
        state_buffer_add_config(buffer, record);
    state_buffer_set_mark(buffer, &at);
    for (uint32_t table = 0; table < APPLY_TABLE_COUNT; table++)
        if (item->tables[table] != NULL)
            TRY(state_buffer_set_table(buffer, table, blob_span(item->tables[table])));
    if (item->consumers != NULL)
        TRY(state_buffer_update_consumers(buffer, blob_span(item->consumers)));
    return ERR_NONE;
}
