#include "storage/keys/collection.h"

#include "common/worker.h"

#include <assert.h>

void collection_close(struct collection *collection)
{
    string_table_close(&collection->keys);
    bytes_free(collection->entries);
    bytes_close(&collection->rows);
    *collection = (struct collection){0};
}

struct collection_entry *collection_add(struct collection *collection, const struct change *change,
                                        uint64_t id, uint64_t ts, const uint8_t hash[HASH_SIZE],
                                        struct value_ref ref)
{
    assert(change->key.size > 0);
    uint32_t known = collection->keys.count;
    uint32_t number = string_table_add(&collection->keys, change->key);
    if (number >= collection->capacity) {
        collection->capacity = collection->capacity ? collection->capacity * 2 : 64;
        collection->entries =
            bytes_resize(collection->entries, collection->capacity, sizeof *collection->entries);
    }
    size_t at = collection->rows.size;
    if (ref.index != 0) {
        value_ref_encode(ref, &collection->rows);
        change_row_encode_without_data(id, ts, hash, change, &collection->rows);
    } else {
        change_row_encode(id, ts, hash, change, &collection->rows);
    }
    struct collection_entry *entry = &collection->entries[number];
    *entry = (struct collection_entry){.id = id,
                                       .removed = change->removes,
                                       .at = at,
                                       .size = collection->rows.size - at,
                                       .first_id = number == known ? id : entry->first_id};
    return entry;
}

const struct collection_entry *collection_entry_of(const struct collection *collection,
                                                   struct span key)
{
    uint32_t number = string_table_find(&collection->keys, key);
    assert(number != STRING_TABLE_NONE);
    return &collection->entries[number];
}

static struct state_key row_of(const struct collection *collection, uint32_t number)
{
    const struct collection_entry *entry = &collection->entries[number];
    return (struct state_key){entry->id, entry->removed,
                              SPAN(collection->rows.data + entry->at, entry->size)};
}

/* In this order, keys that share a page of SQLite's index are written one after the other. The
 * caller frees the result. */
static uint32_t *sorted_numbers(const struct collection *collection)
{
    uint32_t *numbers = bytes_zeroed(collection->keys.count, sizeof *numbers);
    for (uint32_t number = 0; number < collection->keys.count; number++)
        numbers[number] = number;
    string_table_sort(&collection->keys, numbers, collection->keys.count);
    return numbers;
}

static enum err write_rows(const struct collection *collection, const uint32_t *order,
                           struct state_keys *keys)
{
    struct span names[STATE_KEYS_BATCH];
    struct state_key rows[STATE_KEYS_BATCH];
    uint32_t count = 0;
    for (uint32_t rank = 0; rank < collection->keys.count; rank++) {
        uint32_t number = order[rank];
        names[count] = string_table_text(&collection->keys, number);
        rows[count++] = row_of(collection, number);
        if (count < STATE_KEYS_BATCH)
            continue;
        TRY(state_keys_put_batch(keys, names, rows));
        worker_yield();
        count = 0;
    }
    for (uint32_t i = 0; i < count; i++)
        TRY(state_keys_put(keys, names[i], &rows[i]));
    return ERR_NONE;
}

enum err collection_write(const struct collection *collection, struct state_keys *keys)
{
    sqlite3_stmt *add_ref = NULL;
    uint32_t *order = sorted_numbers(collection);
    enum err err = write_rows(collection, order, keys);
    bytes_free(order);
    for (uint32_t number = 0; number < collection->keys.count && err == ERR_NONE; number++) {
        struct span row = row_of(collection, number).row;
        struct value_ref ref = value_ref_take(&row);
        if (ref.index == 0)
            continue;
        err = log_values_add(keys->store, &add_ref, ref.index,
                             string_table_text(&collection->keys, number));
        if (number % YIELD_ROWS == 0)
            worker_yield();
    }
    sqlite3_finalize(add_ref);
    return err;
}

void collection_clear(struct collection *collection, const uint8_t key[HASH_KEY_SIZE])
{
    string_table_close(&collection->keys);
    memcpy(collection->keys.key, key, HASH_KEY_SIZE);
    bytes_clear(&collection->rows);
}

void collection_swap(struct collection *one, struct collection *other)
{
    struct collection first = *one, second = *other;
    *one = second;
    *other = first;
    one->older = first.older;
    other->older = second.older;
}

enum err collection_find(const struct collection *collection, struct state_keys *keys,
                         struct span key, struct state_key *row)
{
    for (; collection != NULL; collection = collection->older) {
        uint32_t number = string_table_find(&collection->keys, key);
        if (number != STRING_TABLE_NONE) {
            *row = row_of(collection, number);
            return ERR_NONE;
        }
    }
    return state_keys_read(keys, key, row);
}

enum err collection_decode(const struct state_key *row, struct change *change)
{
    struct span bytes = row->row, hash;
    uint64_t id, ts;
    (void)value_ref_take(&bytes);
    return change_row_decode(bytes, &id, &ts, &hash, change) == ERR_NONE ? ERR_NONE : ERR_CORRUPT;
}

/* ---- a page of keys -------------------------------------------------------------------------- */

/* Merges the keys in memory with a walk through those of state.db. They are not sorted beforehand,
 * because a page needs few of the many keys in a backlog (flush_pace.h). */
struct merge {
    const struct collection *collection;
    struct state_keys *keys;
    struct span *pending; /* a heap of the keys in memory, once for each collection */
    uint32_t count;
    struct span stored_key; /* the next one of state.db; empty: no more */
    struct state_key stored_row;
};

/* Puts `key` into the heap at the vacant position `at`, or below it. */
static void sift_down(struct merge *merge, uint32_t at, struct span key)
{
    struct span *heap = merge->pending;
    for (uint32_t child; (child = 2 * at + 1) < merge->count; at = child) {
        child += child + 1 < merge->count && span_compare(heap[child + 1], heap[child]) < 0;
        if (span_compare(key, heap[child]) <= 0)
            break;
        heap[at] = heap[child];
    }
    heap[at] = key;
}

static void gather_pending_keys(struct merge *merge, const struct collection_page *page)
{
    for (const struct collection *at = merge->collection; at != NULL; at = at->older) {
        merge->pending =
            bytes_resize(merge->pending, merge->count + at->keys.count, sizeof *merge->pending);
        for (uint32_t number = 0; number < at->keys.count; number++) {
            struct span key = string_table_text(&at->keys, number);
            if (span_starts_with(key, page->prefix) && span_compare(key, page->after) > 0)
                merge->pending[merge->count++] = key;
        }
    }
    for (uint32_t at = merge->count / 2; at-- > 0;)
        sift_down(merge, at, merge->pending[at]);
}

/* The page needs no deletion up to this id. */
static uint64_t skipped_deletions_to(const struct collection_page *page)
{
    return page->select != NULL || page->shows_deletions ? page->deletions_above : UINT64_MAX;
}

static enum err merge_begin(struct merge *merge, const struct collection_page *page)
{
    bool skips = span_compare(page->after, page->prefix) >= 0;
    const struct state_keys_skip skip = {.deletions_to = skipped_deletions_to(page)};
    gather_pending_keys(merge, page);
    TRY(state_keys_scan_begin(merge->keys, skips ? page->after : page->prefix, skip));
    TRY(state_keys_scan_next(merge->keys, &merge->stored_key, &merge->stored_row));
    if (merge->stored_key.size > 0 && span_compare(merge->stored_key, page->after) <= 0)
        return state_keys_scan_next(merge->keys, &merge->stored_key, &merge->stored_row);
    return ERR_NONE;
}

/* Copies the next key and its row; a key in memory hides the same key in state.db. *key is empty at
 * the end. */
static enum err merge_next(struct merge *merge, struct bytes *key, struct bytes *bytes,
                           struct state_key *row)
{
    bool has_pending = merge->count > 0;
    bool has_stored = merge->stored_key.size > 0;
    struct span text = has_pending ? merge->pending[0] : (struct span){0};
    int order = has_pending && has_stored ? span_compare(text, merge->stored_key)
                : has_pending             ? -1
                                          : 1;
    bytes_clear(key);
    bytes_clear(bytes);
    if (!has_pending && !has_stored)
        return ERR_NONE;
    *row = merge->stored_row;
    if (order <= 0)
        TRY(collection_find(merge->collection, merge->keys, text, row));
    bytes_append_span(key, order <= 0 ? text : merge->stored_key);
    bytes_append_span(bytes, row->row);
    row->row = bytes_span(bytes);
    while (order <= 0 && merge->count > 0 && span_equal(merge->pending[0], text))
        sift_down(merge, 0, merge->pending[--merge->count]);
    return order >= 0 ? state_keys_scan_next(merge->keys, &merge->stored_key, &merge->stored_row)
                      : ERR_NONE;
}

static enum err load_value(const struct collection_page *page, struct span *row, size_t *hashed)
{
    if (!page->outline && !page->headers_only)
        return value_reader_load(page->values, row);
    size_t size_max = max_u64(COLLECTION_OUTLINE_VALUE_BYTES,
                              sub_or_zero(COLLECTION_OUTLINE_PAGE_BYTES, page->rows->size));
    return value_reader_outline(page->values, page->headers_only ? 0 : size_max,
                                page->digests ? hashed : NULL, row);
}

/* False: the page is full, and the key belongs to the next one. */
static bool add_row(struct collection_page *page, const struct state_key *row)
{
    if (row->id == 0 || (row->removed && !page->shows_deletions))
        return true;
    bool fits = page->count == 0 || page->rows->size + row->row.size <= page->bytes;
    if (page->count == page->limit || !fits)
        return false;
    bytes_append_span(page->rows, row->row);
    page->count++;
    return true;
}

/* Whether a deletion that is not needed is read at all depends on the deletions of other tenants,
 * so `next` names one only if the page must stop there. */
static enum err fill_page(struct merge *merge, struct collection_page *page, struct bytes *key,
                          struct bytes *bytes)
{
    struct state_key row = {0};
    size_t read = 0;
    TRY(merge_begin(merge, page));
    for (uint32_t keys_read = 0; keys_read < COLLECTION_LOOKED_MAX && read < COLLECTION_READ_MAX;
         keys_read++) {
        TRY(merge_next(merge, key, bytes, &row));
        struct span text = bytes_span(key);
        page->at_end = text.size == 0 || !span_starts_with(text, page->prefix);
        if (page->at_end)
            return ERR_NONE;
        size_t stored_size = row.row.size;
        uint64_t count = page->count;
        bool is_needed = !row.removed || row.id > skipped_deletions_to(page);
        if (page->select != NULL)
            TRY(page->select(page->owner, text, &row));
        size_t hashed = 0;
        if (page->count < page->limit && row.id != 0)
            TRY(load_value(page, &row.row, &hashed));
        read += max_u64(row.row.size + hashed, stored_size);
        if (!add_row(page, &row))
            return ERR_NONE;
        if (is_needed || page->count > count)
            bytes_assign(page->next, text);
        if (query_timer_is_late(page->timer))
            break;
    }
    bytes_assign(page->next, bytes_span(key));
    return ERR_NONE;
}

enum err collection_scan(const struct collection *collection, struct state_keys *keys,
                         struct collection_page *page)
{
    struct merge merge = {.collection = collection, .keys = keys};
    SCOPED(bytes) key = {0};
    SCOPED(bytes) row = {0};
    bytes_clear(page->rows);
    bytes_assign(page->next, page->after);
    page->count = 0;
    page->at_end = false;
    enum err err = fill_page(&merge, page, &key, &row);
    state_keys_scan_end(keys);
    bytes_free(merge.pending);
    return err;
}
