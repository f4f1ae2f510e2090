#include "storage/state/log_values.h"

#include "common/text.h"
#include "storage/file/columns.h"
#include "storage/file/disk_space.h"
#include "storage/state/value_ref.h"

enum { STEP_ROWS = 256, STEP_BYTES = 1 << 20, CHECK_ROWS = 1024 };

/* ---- reading --------------------------------------------------------------------------------- */

void value_reader_close(struct value_reader *reader)
{
    bytes_close(&reader->record);
    bytes_close(&reader->row);
    bytes_close(&reader->outline);
}

static enum err read_body(struct value_reader *reader, uint64_t index, struct span *body)
{
    struct entry entry;
    bytes_clear(&reader->record);
    enum err err = segment_set_read(reader->segments, index, index, 1, &reader->record);
    if (err == ERR_IO)
        return err;
    if (err != ERR_NONE || entry_decode(bytes_span(&reader->record), &entry) != ERR_NONE)
        return ERR_CORRUPT;
    *body = entry.body;
    return ERR_NONE;
}

enum err value_reader_load(struct value_reader *reader, struct span *row)
{
    struct change change;
    struct span body, hash;
    uint64_t id, ts;
    struct value_ref ref = value_ref_take(row);
    if (ref.index == 0)
        return ERR_NONE;
    TRY(read_body(reader, ref.index, &body));
    if (change_row_decode(*row, &id, &ts, &hash, &change) != ERR_NONE || hash.size != HASH_SIZE ||
        ref.offset > body.size || change.size > body.size - ref.offset)
        return ERR_CORRUPT;
    change.data = SPAN(body.data + ref.offset, change.size);
    bytes_clear(&reader->row);
    change_row_encode(id, ts, hash.data, &change, &reader->row);
    *row = bytes_span(&reader->row);
    return ERR_NONE;
}

enum err value_reader_outline(struct value_reader *reader, size_t size_max, size_t *hashed,
                              struct span *row)
{
    struct change change;
    struct span stored = *row, hash;
    uint64_t id, ts;
    bool is_in_log = value_ref_take(row).index != 0;
    if (change_row_decode(*row, &id, &ts, &hash, &change) != ERR_NONE || hash.size != HASH_SIZE)
        return ERR_CORRUPT;
    bool is_small = change.size + change.data.size <= size_max;
    if (is_in_log && (is_small || hashed != NULL)) {
        *row = stored;
        TRY(value_reader_load(reader, row));
        return value_reader_outline(reader, size_max, hashed, row);
    }
    if (is_in_log || is_small)
        return ERR_NONE;
    bytes_clear(&reader->outline);
    if (hashed != NULL)
        *hashed = change.data.size;
    (hashed != NULL ? change_row_encode_with_digest
                    : change_row_encode_without_data)(id, ts, hash.data, &change, &reader->outline);
    *row = bytes_span(&reader->outline);
    return ERR_NONE;
}

/* ---- the table ------------------------------------------------------------------------------- */

static uint32_t row_crc(uint64_t index, struct span key)
{
    return hash_crc32c(hash_crc32c(0, SPAN(&index, sizeof index)), key);
}

enum err log_values_add(struct store *store, sqlite3_stmt **insert, uint64_t index, struct span key)
{
    if (*insert == NULL) {
        TRY(store_run(store, "CREATE TABLE IF NOT EXISTS value_refs(idx INTEGER PRIMARY KEY,"
                             " key BLOB NOT NULL, crc INTEGER NOT NULL) STRICT"));
        TRY(store_prepare(store, "INSERT INTO value_refs VALUES(?1, ?2, ?3)", insert));
    }
    bind_u64(*insert, 1, index);
    bind_blob(*insert, 2, key);
    bind_u64(*insert, 3, row_crc(index, key));
    return store_step(store, *insert, NULL);
}

/* Goes to the next row of `rows`. *index is UINT64_MAX at the end. */
static enum err next_ref(struct store *store, sqlite3_stmt *rows, uint64_t *index, struct span *key)
{
    bool found;
    *index = UINT64_MAX;
    TRY(store_step(store, rows, &found));
    if (!found)
        return ERR_NONE;
    *index = column_u64(rows, 0);
    *key = column_blob(rows, 1);
    return row_crc(*index, *key) == (uint32_t)column_u64(rows, 2) ? ERR_NONE : ERR_CORRUPT;
}

#define ALL_REFS "SELECT idx, key, crc FROM value_refs ORDER BY idx"

enum err log_values_first(struct store *store, uint64_t *index)
{
    SCOPED_STATEMENT *rows = NULL;
    struct span key;
    bool found;
    *index = UINT64_MAX;
    TRY(store_has_table(store, "value_refs", &found));
    if (!found)
        return ERR_NONE;
    TRY(store_prepare(store, ALL_REFS, &rows));
    return next_ref(store, rows, index, &key);
}

enum err log_values_check_listed(struct store *store, sqlite3_stmt **find, uint64_t index,
                                 struct span key)
{
    bool found;
    if (*find == NULL) {
        TRY(store_has_table(store, "value_refs", &found));
        if (!found)
            return ERR_CORRUPT;
        TRY(store_prepare(store, "SELECT 1 FROM value_refs WHERE idx = ?1 AND key = ?2", find));
    }
    bind_u64(*find, 1, index);
    bind_blob(*find, 2, key);
    TRY(store_step(store, *find, &found));
    sqlite3_reset(*find);
    return found ? ERR_NONE : ERR_CORRUPT;
}

enum err log_values_check_rows(struct store *store, uint64_t *below)
{
    SCOPED_STATEMENT *rows = NULL;
    bool found;
    TRY(store_has_table(store, "value_refs", &found));
    if (!found)
        return ERR_NONE;
    TRY(store_prepare(
        store, "SELECT idx, key, crc FROM value_refs WHERE idx < ?1 ORDER BY idx DESC", &rows));
    bind_u64(rows, 1, *below != 0 ? *below : INT64_MAX);
    for (uint32_t count = 0; count < CHECK_ROWS; count++) {
        struct span key;
        uint64_t index;
        TRY(next_ref(store, rows, &index, &key));
        if (index == UINT64_MAX)
            return ERR_NONE;
        if (*below != 0 && index >= *below)
            return ERR_CORRUPT;
        *below = index;
    }
    return ERR_BUSY;
}

/* ---- copying --------------------------------------------------------------------------------- */

static enum err copy_value(struct state_keys *keys, struct value_reader *reader, uint64_t index,
                           struct span key, struct log_values_step *step)
{
    struct state_key row;
    TRY(state_keys_read(keys, key, &row));
    struct span stored = row.row;
    if (value_ref_take(&stored).index != index)
        return ERR_NONE; /* the reference is stale: the key has changed since */
    enum err err = value_reader_load(reader, &row.row);
    if (err != ERR_NONE) {
        step->unreadable = index;
        span_to_string(step->key, sizeof step->key, key);
        return err == ERR_CORRUPT ? ERR_NONE : err;
    }
    if (step->copied == 0 && !disk_space_is_free(keys->store->path, DISK_SPACE_RESERVE_BYTES))
        return ERR_NOSPACE;
    step->copied += row.row.size;
    return state_keys_put(keys, key, &row);
}

/* Copies one batch of values. Sets *handled to the log index of the last reference that is no
 * longer needed. */
static enum err copy_values(struct state_keys *keys, struct value_reader *reader,
                            sqlite3_stmt *rows, uint64_t last, uint64_t *handled,
                            struct log_values_step *step)
{
    for (uint32_t count = 0; count < STEP_ROWS && step->copied < STEP_BYTES; count++) {
        struct span key;
        uint64_t index;
        TRY(next_ref(keys->store, rows, &index, &key));
        step->done = index > last;
        if (step->done)
            break;
        TRY(copy_value(keys, reader, index, key, step));
        if (step->unreadable != 0)
            break;
        *handled = index;
    }
    return ERR_NONE;
}

static enum err delete_refs(struct store *store, uint64_t last)
{
    SCOPED_STATEMENT *statement = NULL;
    TRY(store_prepare(store, "DELETE FROM value_refs WHERE idx <= ?1", &statement));
    bind_u64(statement, 1, last);
    return store_step(store, statement, NULL);
}

static enum err copy_and_commit(struct state_keys *keys, struct segment_set *segments,
                                uint64_t last, struct log_values_step *step)
{
    SCOPED(value_reader) reader = {.segments = segments};
    sqlite3_stmt *rows = NULL;
    uint64_t handled = 0;
    TRY(store_prepare(keys->store, ALL_REFS, &rows));
    enum err err = copy_values(keys, &reader, rows, last, &handled, step);
    sqlite3_finalize(rows);
    TRY(err);
    TRY(delete_refs(keys->store, handled));
    return store_commit(keys->store);
}

/* Empties a long WAL when disk space is tight. A checkpoint needs as much additional space as the
 * WAL occupies, and must not use up the reserved disk space. */
static enum err keep_wal_short(struct store *store)
{
    enum { WAL_BYTES_MAX = 4 << 20, AMPLE_BYTES = 3 * DISK_SPACE_RESERVE_BYTES };
    if (disk_space_is_free(store->path, AMPLE_BYTES) ||
        disk_space_of_file(store->path, "-wal") < WAL_BYTES_MAX)
        return ERR_NONE;
    enum err err = store_empty_wal(store);
    return err == ERR_BUSY || err == ERR_LOCKED ? ERR_NONE : err;
}

enum err log_values_copy(struct state_keys *keys, struct segment_set *segments, uint64_t last,
                         struct log_values_step *step)
{
    *step = (struct log_values_step){0};
    TRY(keep_wal_short(keys->store));
    TRY(store_begin(keys->store));
    enum err err = copy_and_commit(keys, segments, last, step);
    if (err != ERR_NONE)
        store_rollback(keys->store);
    return err;
}

/* ---- repairing ------------------------------------------------------------------------------- */

static enum err find_corrupt(struct state_keys *keys, struct value_reader *reader,
                             sqlite3_stmt *rows, uint64_t *next, uint64_t last, struct bytes *found)
{
    for (size_t count = 0, bytes = 0; count < STEP_ROWS && bytes < STEP_BYTES; count++) {
        struct state_key row;
        struct span key;
        uint64_t index;
        TRY(next_ref(keys->store, rows, &index, &key));
        *next = min_u64(index, last) + 1;
        if (index > last)
            break;
        TRY(state_keys_read(keys, key, &row));
        struct span stored = row.row;
        if (value_ref_take(&stored).index != index)
            continue;
        enum err err = value_reader_load(reader, &row.row);
        if (err == ERR_CORRUPT) {
            bytes_append_span(found, key);
            break;
        }
        TRY(err);
        bytes += row.row.size;
    }
    return ERR_NONE;
}

enum err log_values_find_corrupt(struct state_keys *keys, struct segment_set *segments,
                                 uint64_t *next, uint64_t last, struct bytes *key)
{
    SCOPED(value_reader) reader = {.segments = segments};
    SCOPED_STATEMENT *rows = NULL;
    uint64_t first;
    bytes_clear(key);
    TRY(log_values_first(keys->store, &first));
    if (first > last) {
        *next = last + 1;
        return ERR_NONE;
    }
    TRY(store_prepare(keys->store,
                      "SELECT idx, key, crc FROM value_refs WHERE idx >= ?1 ORDER BY idx", &rows));
    bind_u64(rows, 1, *next);
    return find_corrupt(keys, &reader, rows, next, last, key);
}

static bool is_copy_of(struct span stored, struct span copy)
{
    struct change own, other;
    struct span own_hash, other_hash;
    uint64_t own_id, other_id, ts;
    return value_ref_take(&stored).index != 0 &&
           change_row_decode(stored, &own_id, &ts, &own_hash, &own) == ERR_NONE &&
           change_row_decode(copy, &other_id, &ts, &other_hash, &other) == ERR_NONE &&
           own_id == other_id && span_equal(own_hash, other_hash) && own.size == other.data.size;
}

enum err log_values_replace(struct state_keys *keys, struct span key, struct span copy)
{
    struct state_key row;
    TRY(state_keys_read(keys, key, &row));
    if (!is_copy_of(row.row, copy))
        return ERR_NOT_FOUND;
    row.row = copy;
    TRY(store_begin(keys->store));
    enum err err = state_keys_put(keys, key, &row);
    if (err == ERR_NONE)
        return store_commit(keys->store);
    store_rollback(keys->store);
    return err;
}
