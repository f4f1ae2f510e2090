#include "storage/keys/past_values.h"

#include "common/log.h"
#include "common/worker.h"
#include "storage/file/disk_space.h"
#include "storage/index/change_reader.h"

enum { BASE_SIZE = 4 * 8 + HASH_SIZE, STEP_BYTES = 1 << 20 };

/* ---- the base -------------------------------------------------------------------------------- */

static enum err read_base(struct key_tables *tables, struct past_base *base)
{
    struct key_row note;
    *base = (struct past_base){.next_id = 1, .next_index = 1, .keep_below = 1};
    TRY(key_tables_read(tables, KEY_NOTE_FIND, &(struct key_row){.id = KEY_NOTE_PAST}, &note));
    if (note.id == 0)
        return ERR_NONE;
    if (note.content.size != BASE_SIZE)
        return ERR_CORRUPT;
    base->next_id = base->keep_below = load_u64(note.content.data);
    base->next_index = load_u64(note.content.data + 8);
    base->ts = load_u64(note.content.data + 16);
    base->earliest_id = load_u64(note.content.data + 24);
    memcpy(base->hash, note.content.data + 32, HASH_SIZE);
    return ERR_NONE;
}

static enum err write_base(struct key_tables *tables, const struct past_base *base,
                           uint64_t earliest_id)
{
    uint8_t content[BASE_SIZE];
    save_u64(content, base->next_id);
    save_u64(content + 8, base->next_index);
    save_u64(content + 16, base->ts);
    save_u64(content + 24, earliest_id);
    memcpy(content + 32, base->hash, HASH_SIZE);
    return key_tables_write(
        tables, KEY_NOTE_SET,
        &(struct key_row){.id = KEY_NOTE_PAST, .content = SPAN(content, sizeof content)});
}

/* Reads the higher of the stored and the in-memory `earliest_id`, because a flush raises only the
 * stored value. */
static enum err read_earliest(const struct past_values *past, struct key_tables *tables,
                              uint64_t *id)
{
    struct past_base stored;
    TRY(read_base(tables, &stored));
    *id = max_u64(past->base.earliest_id, stored.earliest_id);
    return ERR_NONE;
}

/* Finds the newest change that may have overwritten a value that is recorded as lost. */
static enum err read_last_lost(struct key_tables *tables, uint64_t *id)
{
    struct key_row note;
    TRY(key_tables_read(tables, KEY_NOTE_FIND, &(struct key_row){.id = KEY_NOTE_LOST}, &note));
    *id = note.ts;
    return ERR_NONE;
}

static const uint8_t *hash_before(const struct segment_set *segments,
                                  const struct segment_handle *handle)
{
    if (handle->indexed)
        return handle->summary.first_hash;
    return handle->index != NULL ? segment_index_hash(handle->index, handle->index->first_id - 1)
                                 : segments->last_hash;
}

/* Returns `past->base`, advanced to the end of the oldest segment. If the segment's last change is
 * corrupt, the only consequence is that `ts` is 0. */
static struct past_base base_after(const struct past_values *past, struct segment_set *segments)
{
    const struct segment_handle *oldest = segments->handles[0];
    SCOPED(bytes) records = {0};
    struct change_reader reader = {.segments = segments, .records = &records};
    struct change_time time;
    struct past_base base = past->base;
    base.next_index = oldest->last + 1;
    if (oldest->summary.next_id < base.next_id)
        return base;
    if (oldest->summary.next_id > oldest->summary.first_id)
        base.ts = change_reader_time(&reader, oldest->summary.next_id - 1, &time) == ERR_NONE
                      ? time.ts
                      : 0;
    base.next_id = base.keep_below = oldest->summary.next_id;
    memcpy(base.hash, oldest->summary.last_hash, HASH_SIZE);
    return base;
}

/* ---- copying --------------------------------------------------------------------------------- */

struct copying {
    struct past_values *past;
    bool has_room;
    const struct collection *collection;
    struct state *state;
    struct change_reader reader;
    struct bytes records, row;
    struct key_cursor cursor;
    size_t bytes;
};

static void copying_close(struct copying *copying)
{
    bytes_close(&copying->records);
    bytes_close(&copying->row);
    key_cursor_close(&copying->cursor);
}

static bool take_room(struct copying *copying, size_t bytes)
{
    if (copying->has_room)
        return true;
    if (bytes >= PAST_VALUES_LARGE_BYTES ||
        copying->past->kept_bytes + bytes > PAST_VALUES_LOW_DISK_BYTES)
        return false;
    copying->past->kept_bytes += bytes;
    return true;
}

static enum err lose(struct copying *copying, struct key_row row, uint64_t next_id, enum err cause)
{
    struct past_values *past = copying->past;
    if (!past->has_lost)
        log_warn("past_values_lost", kv_err(cause), kv_u64("id", row.id));
    past->has_lost = true;
    return past_base_lose(&past->base, &copying->state->tables, KEY_PURGED_SET, row, next_id);
}

/* Copies the value written by change `id` to the table `purged`, if a later change has overwritten
 * it. `id` is the key's last change in the oldest segment. */
static enum err copy_value(struct copying *copying, struct span key, uint64_t id)
{
    struct key_tables *tables = &copying->state->tables;
    struct key_row kept = {.id = id, .key = key};
    struct state_key newest;
    struct change change;
    struct change_time time;
    uint8_t hash[HASH_SIZE];
    TRY(collection_find(copying->collection, &copying->state->keys, key, &newest));
    copying->bytes += newest.row.size;
    if (newest.id <= id)
        return key_tables_write(tables, KEY_PURGED_REMOVE, &kept);
    enum err err = change_reader_read(&copying->reader, id, &change, &time, hash);
    if (err == ERR_CORRUPT)
        return lose(copying, kept, newest.id, err);
    TRY(err);
    if (change.removes)
        return key_tables_write(tables, KEY_PURGED_REMOVE, &kept);
    bytes_clear(&copying->row);
    change_row_encode(id, time.ts, hash, &change, &copying->row);
    kept.content = bytes_span(&copying->row);
    copying->bytes += kept.content.size;
    if (!take_room(copying, kept.content.size))
        return lose(copying, kept, newest.id, ERR_NOSPACE);
    return key_tables_write(tables, KEY_PURGED_SET, &kept);
}

/* Copies one batch of values, and leaves the cursor at the first key of the next batch. */
static enum err copy_values(struct copying *copying, struct span from, uint64_t first_id)
{
    struct key_cursor *cursor = &copying->cursor;
    uint8_t key[CHANGE_KEY_MAX];
    TRY(key_cursor_seek(cursor, from));
    for (uint32_t count = 1; cursor->key.size > 0 && count <= KEY_TABLES_STEP_ROWS &&
                             copying->bytes + copying->reader.bytes < STEP_BYTES;
         count++) {
        struct span name = SPAN(memcpy(key, cursor->key.data, cursor->key.size), cursor->key.size);
        uint32_t last = 0;
        while (span_equal(cursor->key, name)) {
            last = cursor->offset;
            TRY(key_cursor_next(cursor));
        }
        TRY(copy_value(copying, name, first_id + last));
        if (count % YIELD_ROWS == 0)
            worker_yield();
    }
    return ERR_NONE;
}

/* Removes some of the values replaced by changes before `next_id`. These changes have been trimmed
 * from the log, so no read needs the values that they replaced. */
static enum err prune(struct past_values *past, struct key_tables *tables, uint64_t next_id)
{
    TRY(key_tables_write(tables, KEY_REPLACED_PRUNE, &(struct key_row){.id = next_id}));
    past->is_pruned = sqlite3_changes(tables->store->db) < KEY_TABLES_STEP_ROWS;
    return ERR_NONE;
}

static enum err take_step(struct past_values *past, struct copying *copying)
{
    struct segment_set *segments = copying->reader.segments;
    struct segment_handle *oldest = segments->handles[0];
    struct key_tables *tables = &copying->state->tables;
    struct index_lookup lookup;
    TRY(key_tables_create(tables));
    TRY(past_base_store(&past->base, tables));
    if (!past->is_pruned)
        return prune(past, tables, oldest->summary.next_id);
    TRY(segment_set_lookup(segments, oldest, &lookup));
    copying->cursor.section = &lookup.file->keys;
    TRY(copy_values(copying, SPAN(past->next_key, past->next_key_size), oldest->summary.first_id));
    past->next_key_size = copying->cursor.key.size;
    memcpy(past->next_key, copying->cursor.key_bytes, past->next_key_size);
    if (past->next_key_size > 0)
        return ERR_NONE;
    uint64_t earliest_id;
    past->base = base_after(past, segments);
    past->is_pruned = past->has_lost = false;
    past->kept_bytes = 0;
    TRY(read_earliest(past, tables, &earliest_id));
    return write_base(tables, &past->base, earliest_id);
}

/* ---- public, in header order ----------------------------------------------------------------- */

enum err past_values_open(struct past_values *past, struct key_tables *tables)
{
    *past = (struct past_values){0};
    return read_base(tables, &past->base);
}

void past_values_update(struct past_values *past, struct segment_set *segments,
                        uint64_t feature_level)
{
    uint64_t first = 1, next;
    if (segments->count > 0)
        segment_set_ids(segments, segments->handles[0], &first, &next);
    if (first > past->base.next_id) {
        past->base = (struct past_base){.next_id = first,
                                        .next_index = segments->handles[0]->first,
                                        .keep_below = first,
                                        .low_bytes = past->base.low_bytes,
                                        .earliest_id = segments->last_id};
        memcpy(past->base.hash, hash_before(segments, segments->handles[0]), HASH_SIZE);
    }
    past->base.has_marks = feature_level >= PAST_VALUES_LEVEL_MARKS;
    if (first > 1 && feature_level < SETTINGS_LEVEL_KEYS)
        past->base.earliest_id = segments->last_id;
}

/* The position stored in state.db lags behind `base` only if a segment's values were given up
 * instead of copied. In that case the table `purged` is cleared, because its rows may be out of
 * date and are no longer needed. */
enum err past_base_store(const struct past_base *base, struct key_tables *tables)
{
    struct past_base stored;
    TRY(read_base(tables, &stored));
    if (base->next_id <= stored.next_id && base->earliest_id <= stored.earliest_id)
        return ERR_NONE;
    if (base->next_id > stored.next_id)
        TRY(key_tables_write(tables, KEY_PURGED_CLEAR, &(struct key_row){0}));
    return write_base(tables, base, max_u64(base->earliest_id, stored.earliest_id));
}

enum err past_base_prune(const struct past_base *base, struct key_tables *tables)
{
    struct past_values progress = {0};
    TRY(key_tables_create(tables));
    while (!progress.is_pruned)
        TRY(prune(&progress, tables, base->next_id));
    return past_base_store(base, tables);
}

bool past_base_has_room(const struct past_base *base, const struct key_tables *tables,
                        uint64_t bytes)
{
    return disk_space_is_free(tables->store->path,
                              max_u64(base->low_bytes, DISK_SPACE_MARGIN_BYTES) + bytes);
}

enum err past_base_lose(const struct past_base *base, struct key_tables *tables,
                        enum key_statement add, struct key_row row, uint64_t next_id)
{
    uint64_t last_id;
    if (!base->has_marks) {
        struct past_base raised = *base;
        raised.earliest_id = max_u64(base->earliest_id, next_id);
        return past_base_store(&raised, tables);
    }
    row.content = (struct span){0};
    TRY(key_tables_write(tables, add, &row));
    TRY(read_last_lost(tables, &last_id));
    if (next_id <= last_id)
        return ERR_NONE;
    return key_tables_write(tables, KEY_NOTE_SET,
                            &(struct key_row){.id = KEY_NOTE_LOST, .ts = next_id});
}

enum err past_values_copy(struct past_values *past, const struct collection *collection,
                          struct state *state, struct segment_set *segments)
{
    const struct index_summary *summary = &segments->handles[0]->summary;
    SCOPED(copying) copying = {.past = past, .collection = collection, .state = state};
    copying.has_room = past_base_has_room(&past->base, &state->tables, DISK_SPACE_MARGIN_BYTES);
    copying.reader = (struct change_reader){.segments = segments, .records = &copying.records};
    copying.reader.holder = segments->handles[0]; /* the values are copied in the order of keys */
    if (!summary->keys.exists)
        return ERR_NOT_FOUND;
    past->base.keep_below = max_u64(past->base.keep_below, summary->next_id);
    TRY(store_begin(&state->store));
    return key_tables_finish(&state->tables, take_step(past, &copying));
}

void past_values_give_up(struct past_values *past, struct segment_set *segments)
{
    struct past_base base = base_after(past, segments);
    base.earliest_id = segments->last_id;
    *past = (struct past_values){.base = base, .durable_index = base.next_index};
}

/* If change `next_id` is not flushed yet, the key's row in state.db still has the old value. */
enum err past_values_find(const struct past_values *past, struct state *state, struct span key,
                          uint64_t next_id, struct span *row)
{
    struct state_key stored;
    struct key_row kept;
    uint64_t earliest_id;
    TRY(state_keys_read(&state->keys, key, &stored));
    *row = stored.removed ? (struct span){0} : stored.row;
    if (stored.id < next_id)
        return ERR_NONE;
    TRY(key_tables_read(&state->tables, KEY_REPLACED_FIND, &(struct key_row){.id = next_id},
                        &kept));
    if (kept.id == 0) {
        TRY(read_earliest(past, &state->tables, &earliest_id));
        if (next_id <= earliest_id)
            return ERR_TRUNCATED;
        TRY(key_tables_read(&state->tables, KEY_PURGED_FIND, &(struct key_row){.key = key}, &kept));
    }
    *row = kept.content;
    return kept.id != 0 && kept.content.size == 0 ? ERR_TRUNCATED : ERR_NONE;
}

enum err past_values_earliest(const struct past_values *past, struct key_tables *tables,
                              uint64_t *id)
{
    uint64_t lost_id;
    TRY(read_earliest(past, tables, id));
    TRY(read_last_lost(tables, &lost_id));
    *id = max_u64(*id, lost_id);
    return ERR_NONE;
}
