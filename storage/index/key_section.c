#include "storage/index/key_section.h"

#include "common/hash.h"
#include "common/worker.h"
#include "storage/file/columns.h"
#include "storage/index/bloom.h"

enum {
    BLOCK_BYTES = 3840,
    RECORD_FIXED = 2 + 2 + 4,
    BLOOM_LEVELS = 4, /* the Bloom filter gets at most this many prefixes of each key */
    RECORDS_PER_CLOCK = 1024,
};

static uint32_t crc_of(uint64_t number, struct span content)
{
    return hash_crc32c(hash_crc32c(0, SPAN(&number, sizeof number)), content);
}

static size_t shared_size(struct span a, struct span b)
{
    size_t size = 0;
    while (size < a.size && size < b.size && a.data[size] == b.data[size])
        size++;
    return size;
}

/* ---- the Bloom filter ------------------------------------------------------------------------ */

/* Adds a key to the filter, along with its slash-terminated prefixes that the previous key does not
 * share. Returns the number of strings added. If `bloom` is NULL, the strings are only counted. */
static uint32_t add_to_bloom(struct bytes *bloom, struct span key, struct span previous)
{
    size_t shared = shared_size(key, previous);
    uint32_t count = 1, levels = 0;
    if (bloom != NULL)
        bloom_add(bloom, key);
    for (size_t size = 1; size <= key.size && levels < BLOOM_LEVELS; size++) {
        if (key.data[size - 1] != '/')
            continue;
        levels++;
        count += size > shared;
        if (size > shared && bloom != NULL)
            bloom_add(bloom, SPAN(key.data, size));
    }
    return count;
}

static uint32_t add_all_to_bloom(struct bytes *bloom, const struct segment_keys *keys,
                                 const uint32_t *order)
{
    struct span previous = {0};
    uint32_t count = 0;
    for (uint32_t rank = 0; rank < keys->names.count; rank++) {
        struct span key = string_table_text(&keys->names, order[rank]);
        count += add_to_bloom(bloom, key, previous);
        previous = key;
        if (rank % RECORDS_PER_CLOCK == 0)
            worker_yield();
    }
    return count;
}

/* Shortens `prefix` to the longest slash-terminated part that can be looked up in the Bloom
 * filter. */
static struct span path_of(struct span prefix)
{
    struct span path = SPAN(prefix.data, 0);
    for (size_t size = 1, levels = 0; size <= prefix.size && levels < BLOOM_LEVELS; size++) {
        if (prefix.data[size - 1] == '/') {
            path.size = size;
            levels++;
        }
    }
    return path;
}

/* ---- writing --------------------------------------------------------------------------------- */

struct block_writer {
    struct store *store;
    sqlite3_stmt *insert;
    uint64_t count;
    struct bytes block, offsets;
    struct span previous; /* the previous key in the current block */
};

static enum err write_row(struct store *store, sqlite3_stmt *insert, uint64_t number,
                          struct span content)
{
    bind_u64(insert, 1, number);
    bind_blob(insert, 2, content);
    bind_u64(insert, 3, crc_of(number, content));
    return store_step(store, insert, NULL);
}

static enum err end_block(struct block_writer *writer)
{
    if (writer->block.size == 0)
        return ERR_NONE;
    TRY(write_row(writer->store, writer->insert, writer->count++, bytes_span(&writer->block)));
    bytes_clear(&writer->block);
    writer->previous = (struct span){0};
    worker_yield();
    return ERR_NONE;
}

static enum err add_record(struct block_writer *writer, struct span key, const uint8_t *offset)
{
    size_t shared = shared_size(key, writer->previous);
    if (writer->block.size + RECORD_FIXED + key.size - shared > BLOCK_BYTES) {
        TRY(end_block(writer));
        shared = 0;
    }
    size_t rest = key.size - shared;
    uint8_t *record = bytes_reserve(&writer->block, RECORD_FIXED + rest);
    save_u16(record, (uint16_t)shared);
    save_u16(record + 2, (uint16_t)rest);
    memcpy(record + 4, key.data + shared, rest);
    memcpy(record + 4 + rest, offset, sizeof(uint32_t));
    writer->block.size += RECORD_FIXED + rest;
    writer->previous = key;
    return ERR_NONE;
}

static enum err write_blocks(struct block_writer *writer, const struct segment_keys *keys,
                             const uint32_t *order)
{
    TRY(store_prepare(writer->store, "INSERT INTO keys VALUES(?1, ?2, ?3)", &writer->insert));
    for (uint32_t rank = 0; rank < keys->names.count; rank++) {
        struct span key = string_table_text(&keys->names, order[rank]);
        bytes_clear(&writer->offsets);
        segment_keys_offsets(keys, order[rank], 0, &writer->offsets);
        for (size_t at = 0; at < writer->offsets.size; at += sizeof(uint32_t))
            TRY(add_record(writer, key, writer->offsets.data + at));
    }
    return end_block(writer);
}

static enum err write_summary(struct store *store, const struct key_summary *summary)
{
    SCOPED_STATEMENT *insert = NULL;
    TRY(store_prepare(store, "INSERT INTO key_summary VALUES(?1, ?2, ?3)", &insert));
    return write_row(store, insert, summary->block_count, bytes_span(&summary->bloom));
}

/* ---- reading --------------------------------------------------------------------------------- */

/* Copies the content of the row that a statement finds. The row must exist. */
static enum err read_row(struct store *store, sqlite3_stmt *read, uint64_t *number,
                         struct bytes *content)
{
    bool found;
    TRY(store_step(store, read, &found));
    if (!found)
        return ERR_CORRUPT;
    *number = column_u64(read, 0);
    bytes_assign(content, column_blob(read, 1));
    bool is_intact = crc_of(*number, bytes_span(content)) == (uint32_t)column_u64(read, 2);
    sqlite3_reset(read);
    return is_intact ? ERR_NONE : ERR_CORRUPT;
}

static enum err read_record(struct key_cursor *cursor)
{
    const uint8_t *record = cursor->content.data + cursor->next;
    size_t left = cursor->content.size - cursor->next;
    if (left < RECORD_FIXED)
        return ERR_CORRUPT;
    size_t shared = load_u16(record), rest = load_u16(record + 2);
    if (left < RECORD_FIXED + rest || shared > cursor->key.size || shared + rest == 0 ||
        shared + rest > CHANGE_KEY_MAX)
        return ERR_CORRUPT;
    memcpy(cursor->key_bytes + shared, record + 4, rest);
    cursor->key = SPAN(cursor->key_bytes, shared + rest);
    cursor->offset = load_u32(record + 4 + rest);
    cursor->next += RECORD_FIXED + rest;
    return cursor->offset < cursor->section->change_count ? ERR_NONE : ERR_CORRUPT;
}

/* Goes to the first record of a block. */
static enum err read_block(struct key_cursor *cursor, uint64_t block)
{
    struct key_section *section = cursor->section;
    cursor->key = (struct span){0};
    if (block == section->block_count)
        return ERR_NONE;
    if (section->read == NULL)
        TRY(store_prepare(section->store, "SELECT number, content, crc FROM keys WHERE number = ?1",
                          &section->read));
    bind_u64(section->read, 1, block);
    TRY(read_row(section->store, section->read, &cursor->block, &cursor->content));
    cursor->next = 0;
    return cursor->block == block ? read_record(cursor) : ERR_CORRUPT;
}

/* Sets *is_below if the first key of the block sorts before `key`. `step` is the index into the
 * cache of first keys (`probes`). The steps of the binary search are numbered like the nodes of a
 * heap. */
static enum err is_block_below(struct key_cursor *cursor, uint64_t block, uint64_t step,
                               struct span key, bool *is_below)
{
    struct key_probe *probe = step < KEY_SECTION_PROBES ? &cursor->section->probes[step] : NULL;
    struct span first = probe != NULL ? SPAN(probe->bytes, probe->size) : (struct span){0};
    /* Read the block if its first key is not cached, or if the cached part is too short to decide
     * the comparison. */
    if (span_starts_with(key, first)) {
        TRY(read_block(cursor, block));
        first = cursor->key;
    }
    *is_below = span_compare(first, key) < 0;
    if (probe != NULL && probe->size == 0) {
        probe->size = (uint8_t)min_u64(first.size, sizeof probe->bytes);
        memcpy(probe->bytes, first.data, probe->size);
    }
    return ERR_NONE;
}

/* ---- public, in header order ----------------------------------------------------------------- */

void key_summary_close(struct key_summary *summary)
{
    bytes_close(&summary->bloom);
    *summary = (struct key_summary){0};
}

enum err key_summary_read(struct store *store, struct key_summary *summary)
{
    sqlite3_stmt *read = NULL;
    TRY(store_has_table(store, "key_summary", &summary->exists));
    if (!summary->exists)
        return ERR_NONE;
    TRY(store_prepare(store, "SELECT blocks, bloom, crc FROM key_summary", &read));
    enum err err = read_row(store, read, &summary->block_count, &summary->bloom);
    sqlite3_finalize(read);
    if (err != ERR_CORRUPT)
        return err;
    key_summary_close(summary);
    summary->is_corrupt = true;
    return ERR_NONE;
}

bool key_summary_may_match(const struct key_summary *summary, struct key_filter filter)
{
    if (!summary->exists || !key_filter_is_set(filter))
        return true;
    struct span known = filter.is_prefix ? path_of(filter.text) : filter.text;
    return summary->block_count > 0 &&
           (known.size == 0 || bloom_has(bytes_span(&summary->bloom), known));
}

enum err key_section_write(struct store *store, const struct segment_keys *keys,
                           struct key_summary *summary)
{
    struct block_writer writer = {.store = store};
    TRY(store_run(store, "CREATE TABLE keys(number INTEGER PRIMARY KEY, content BLOB NOT NULL,"
                         " crc INTEGER NOT NULL) STRICT;"
                         "CREATE TABLE key_summary(blocks INTEGER PRIMARY KEY, bloom BLOB NOT NULL,"
                         " crc INTEGER NOT NULL) STRICT"));
    uint32_t *order = segment_keys_sort(keys);
    bloom_begin(&summary->bloom, add_all_to_bloom(NULL, keys, order));
    add_all_to_bloom(&summary->bloom, keys, order);
    enum err err = write_blocks(&writer, keys, order);
    bytes_free(order);
    sqlite3_finalize(writer.insert);
    bytes_close(&writer.block);
    bytes_close(&writer.offsets);
    TRY(err);
    summary->exists = true;
    summary->block_count = writer.count;
    return write_summary(store, summary);
}

void key_section_close(struct key_section *section)
{
    sqlite3_finalize(section->read);
    *section = (struct key_section){0};
}

void key_cursor_close(struct key_cursor *cursor)
{
    bytes_close(&cursor->content);
}

enum err key_cursor_seek(struct key_cursor *cursor, struct span key)
{
    uint64_t low = 0, high = cursor->section->block_count;
    /* When the search ends, the wanted record is either in block `low` or is the first record of
     * the next block. */
    for (uint64_t step = 1; high - low > 1;) {
        uint64_t middle = low + (high - low) / 2;
        bool is_below;
        TRY(is_block_below(cursor, middle, step, key, &is_below));
        step = 2 * step + is_below;
        if (is_below)
            low = middle;
        else
            high = middle;
    }
    TRY(read_block(cursor, low));
    while (cursor->key.size > 0 && span_compare(cursor->key, key) < 0)
        TRY(key_cursor_next(cursor));
    return ERR_NONE;
}

enum err key_cursor_next(struct key_cursor *cursor)
{
    return cursor->next < cursor->content.size ? read_record(cursor)
                                               : read_block(cursor, cursor->block + 1);
}

enum err key_section_find(struct key_section *section, struct key_filter filter,
                          const struct query_timer *timer, struct bytes *offsets)
{
    SCOPED(key_cursor) cursor = {.section = section};
    TRY(key_cursor_seek(&cursor, filter.text));
    for (uint64_t count = 1; cursor.key.size > 0 && key_filter_matches(filter, cursor.key);
         count++) {
        if (count % RECORDS_PER_CLOCK == 0 && query_timer_stops_lists(timer))
            return ERR_TIMEOUT;
        bytes_append(offsets, &cursor.offset, sizeof cursor.offset);
        TRY(key_cursor_next(&cursor));
    }
    return ERR_NONE;
}

enum err key_section_load(struct key_section *section, struct segment_keys *keys)
{
    SCOPED(key_cursor) cursor = {.section = section};
    TRY(read_block(&cursor, 0));
    for (uint64_t count = 1; cursor.key.size > 0; count++) {
        segment_keys_add(keys, cursor.key, cursor.offset);
        TRY(key_cursor_next(&cursor));
        if (count % RECORDS_PER_CLOCK == 0)
            worker_yield();
    }
    return ERR_NONE;
}
