#include "storage/flush/key_flush.h"

#include "common/worker.h"

struct flush {
    const struct collection *collection;
    struct key_tables *tables;
    const struct past_base *base;
    size_t large_bytes, small_bytes; /* the remaining budgets for keeping replaced values */
    bool has_expiries;
};

/* Copies a key's overwritten row to the table `replaced`, or records its loss if it cannot be kept.
 * The row's change is no longer in the log, so reads of past states need the copy. */
static enum err keep_value(struct flush *flush, struct span key, struct span row)
{
    uint64_t next_id = collection_entry_of(flush->collection, key)->first_id;
    struct span rest = row;
    bool has_value = row.size > 0 && value_ref_take(&rest).index == 0;
    const struct key_row kept = {.id = next_id, .content = row};
    bool is_small = row.size < PAST_VALUES_LARGE_BYTES && row.size <= flush->small_bytes;
    size_t *left = is_small ? &flush->small_bytes : &flush->large_bytes;
    if (!has_value || row.size > *left)
        return past_base_lose(flush->base, flush->tables, KEY_REPLACED_ADD, kept, next_id);
    *left -= row.size;
    return key_tables_write(flush->tables, KEY_REPLACED_ADD, &kept);
}

/* Sets how many bytes of overwritten values this flush may copy, depending on the free disk space.
 * The copies take space in the WAL. Without a limit, they would make every flush fail on a nearly
 * full disk, including the flush that is needed to free space. */
static void set_budget(struct flush *flush)
{
    size_t bytes = KEY_FLUSH_KEPT_BYTES_MAX;
    while (bytes > 0 && !past_base_has_room(flush->base, flush->tables, 2 * bytes))
        bytes = bytes > PAST_VALUES_LOW_DISK_BYTES ? bytes / 2 : 0;
    flush->large_bytes = bytes;
    flush->small_bytes = max_u64(bytes / 4, PAST_VALUES_LOW_DISK_BYTES);
}

static enum err on_replaced(void *owner, struct span key, const struct state_key *old)
{
    struct flush *flush = owner;
    const struct key_row listed = {.id = old->id};
    if (old->removed)
        return key_tables_write(flush->tables, KEY_DELETION_REMOVE, &listed);
    if (flush->has_expiries)
        TRY(key_tables_write(flush->tables, KEY_EXPIRY_REMOVE, &listed));
    return old->id < flush->base->keep_below ? keep_value(flush, key, old->row) : ERR_NONE;
}

static enum err list_key(struct key_tables *tables, struct span key,
                         const struct collection_entry *entry)
{
    uint8_t ttl[sizeof(uint64_t)];
    if (entry->removed)
        return key_tables_write(tables, KEY_DELETION_ADD,
                                &(struct key_row){.id = entry->id, .ts = entry->ts, .key = key});
    save_u64(ttl, entry->ttl_s);
    return key_tables_write(tables, KEY_EXPIRY_ADD,
                            &(struct key_row){entry->id, entry->ts, key, SPAN(ttl, sizeof ttl)});
}

static enum err list_keys(const struct flush *flush)
{
    const struct collection *collection = flush->collection;
    for (uint32_t number = 0, count = 0; number < collection->keys.count; number++) {
        const struct collection_entry *entry = &collection->entries[number];
        if (!entry->removed && entry->ttl_s == 0)
            continue;
        TRY(list_key(flush->tables, string_table_text(&collection->keys, number), entry));
        if (++count % YIELD_ROWS == 0)
            worker_yield();
    }
    return ERR_NONE;
}

enum err key_flush(const struct collection *collection, const struct past_base *base,
                   struct state *state)
{
    struct flush flush = {.collection = collection, .tables = &state->tables, .base = base};
    struct key_row expiry;
    set_budget(&flush);
    TRY(key_tables_create(flush.tables));
    TRY(key_tables_read(flush.tables, KEY_EXPIRY_NEXT, &(struct key_row){0}, &expiry));
    flush.has_expiries = expiry.id != 0;
    state->keys.observer = (struct state_keys_observer){on_replaced, &flush, base->keep_below};
    enum err err = collection_write(collection, &state->keys);
    state->keys.observer = (struct state_keys_observer){0};
    TRY(err);
    TRY(list_keys(&flush));
    return past_base_store(base, flush.tables);
}
