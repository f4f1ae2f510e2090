#include "storage/state/state_keys.h"

#include "common/hash.h"
#include "storage/file/columns.h"

static uint32_t crc_of(struct span key, const struct state_key *row)
{
    uint64_t numbers[] = {row->id, row->removed};
    uint32_t crc = hash_crc32c(0, SPAN(numbers, sizeof numbers));
    return hash_crc32c(hash_crc32c(crc, key), row->row);
}

bool state_keys_is_intact(struct span key, const struct state_key *row, uint32_t crc)
{
    return crc_of(key, row) == crc && row->id > 0;
}

/* Reads the columns id, removed, row and crc; the first of them is column `at`. */
static enum err read_row(sqlite3_stmt *from, int at, struct span key, struct state_key *row)
{
    row->id = column_u64(from, at);
    row->removed = column_u64(from, at + 1) != 0;
    row->row = column_blob(from, at + 2);
    uint32_t crc = (uint32_t)column_u64(from, at + 3);
    return state_keys_is_intact(key, row, crc) ? ERR_NONE : ERR_CORRUPT;
}

/* Compares the key next to ?1 in SQLite's index, on one side, with the key in its row. */
#define IS_INTACT(side)                                                                       \
    "coalesce((SELECT i.key IS t.key FROM keys AS i LEFT JOIN keys AS t ON t.rowid = i.rowid" \
    " WHERE i.key " side " LIMIT 1), 1)"

static enum err prepare_reads(struct state_keys *keys)
{
    struct store *store = keys->store;
    TRY(store_prepare(store, "SELECT id, removed, row, crc FROM keys WHERE key = ?1", &keys->read));
    TRY(store_prepare(store,
                      "SELECT key, id, removed, row, crc FROM keys WHERE key >= ?1 ORDER BY key",
                      &keys->scan));
    return store_prepare(
        store,
        "SELECT " IS_INTACT("< ?1 ORDER BY i.key DESC") " AND " IS_INTACT(">= ?1 ORDER BY i.key"),
        &keys->neighbours);
}

/* Changes the row in its place: a REPLACE would write SQLite's index of the keys too. */
#define UPSERT(rows)                                                                        \
    "INSERT INTO keys VALUES" rows " ON CONFLICT(key) DO UPDATE SET"                        \
    " id = excluded.id, removed = excluded.removed, row = excluded.row, crc = excluded.crc" \
    " WHERE observe(key, id, removed, CASE WHEN id < ? THEN row END, crc)"
#define ROW         "(?, ?, ?, ?, ?)"
#define TWICE(rows) rows "," rows

enum { COLUMNS = 5 };

static struct span blob_of(sqlite3_value *value)
{
    const void *data = sqlite3_value_blob(value);
    return SPAN(data, (size_t)sqlite3_value_bytes(value));
}

/* An SQL function, because the statement has found the old row anyway. */
static void observe(sqlite3_context *context, int count, sqlite3_value **values)
{
    struct state_keys *keys = sqlite3_user_data(context);
    sqlite3_result_int(context, 1);
    if (keys->observer.on_replaced == NULL || keys->observer_err != ERR_NONE)
        return;
    struct span key = blob_of(values[0]);
    struct state_key old = {(uint64_t)sqlite3_value_int64(values[1]),
                            sqlite3_value_int(values[2]) != 0, blob_of(values[3])};
    if (old.row.size > 0 && crc_of(key, &old) != (uint32_t)sqlite3_value_int64(values[4]))
        old.row = (struct span){0};
    keys->observer_err = keys->observer.on_replaced(keys->observer.owner, key, &old);
    if (keys->observer_err != ERR_NONE) {
        sqlite3_result_error(context, err_name(keys->observer_err), -1);
        sqlite3_result_error_code(context,
                                  keys->observer_err == ERR_NOSPACE ? SQLITE_FULL : SQLITE_ABORT);
    }
}

enum err state_keys_open(struct state_keys *keys, struct store *store, bool writes)
{
    _Static_assert(STATE_KEYS_BATCH == 32, "as many rows as in the statement");
    keys->store = store;
    if (writes) {
        TRY(store_check(store, sqlite3_create_function(store->db, "observe", 5,
                                                       SQLITE_UTF8 | SQLITE_DIRECTONLY, keys,
                                                       observe, NULL, NULL)));
        TRY(store_prepare(store, UPSERT(ROW), &keys->put));
        TRY(store_prepare(store, UPSERT(TWICE(TWICE(TWICE(TWICE(TWICE(ROW)))))), &keys->put_batch));
    }
    return prepare_reads(keys);
}

void state_keys_close(struct state_keys *keys)
{
    sqlite3_finalize(keys->put);
    sqlite3_finalize(keys->put_batch);
    sqlite3_finalize(keys->read);
    sqlite3_finalize(keys->scan);
    sqlite3_finalize(keys->neighbours);
    bytes_close(&keys->found);
    *keys = (struct state_keys){0};
}

static enum err put_rows(struct state_keys *keys, sqlite3_stmt *put, const struct span *names,
                         const struct state_key *rows, int count)
{
    for (int i = 0; i < count; i++) {
        bind_blob(put, COLUMNS * i + 1, names[i]);
        bind_u64(put, COLUMNS * i + 2, rows[i].id);
        bind_u64(put, COLUMNS * i + 3, rows[i].removed);
        bind_blob(put, COLUMNS * i + 4, rows[i].row);
        bind_u64(put, COLUMNS * i + 5, crc_of(names[i], &rows[i]));
    }
    bind_u64(put, COLUMNS * count + 1, keys->observer.rows_below);
    keys->observer_err = ERR_NONE;
    enum err err = store_step(keys->store, put, NULL);
    sqlite3_clear_bindings(put);
    return keys->observer_err != ERR_NONE ? keys->observer_err : err;
}

enum err state_keys_put(struct state_keys *keys, struct span key, const struct state_key *row)
{
    return put_rows(keys, keys->put, &key, row, 1);
}

enum err state_keys_put_batch(struct state_keys *keys, const struct span *names,
                              const struct state_key *rows)
{
    return put_rows(keys, keys->put_batch, names, rows, STATE_KEYS_BATCH);
}

/* Makes sure that a missing key is not just hidden. A flipped bit in the index can lead the search
 * to a wrong place, and then a damaged key is next to that place. */
static enum err check_neighbours(struct state_keys *keys, struct span key)
{
    bool row;
    bind_blob(keys->neighbours, 1, key);
    TRY(store_step(keys->store, keys->neighbours, &row));
    bool is_intact = row && column_u64(keys->neighbours, 0) != 0;
    sqlite3_reset(keys->neighbours);
    return is_intact ? ERR_NONE : ERR_CORRUPT;
}

/* Copies the row: a statement that is not reset would block every checkpoint. */
static enum err lend_row(struct state_keys *keys, struct span key, struct state_key *row)
{
    enum err err = read_row(keys->read, 0, key, row);
    bytes_clear(&keys->found);
    bytes_append_span(&keys->found, row->row);
    row->row = bytes_span(&keys->found);
    sqlite3_reset(keys->read);
    return err;
}

enum err state_keys_read(struct state_keys *keys, struct span key, struct state_key *row)
{
    bool found;
    *row = (struct state_key){0};
    bind_blob(keys->read, 1, key);
    TRY(store_step(keys->store, keys->read, &found));
    return found ? lend_row(keys, key, row) : check_neighbours(keys, key);
}

enum err state_keys_scan_begin(struct state_keys *keys, struct span from)
{
    sqlite3_reset(keys->scan);
    bind_blob(keys->scan, 1, from);
    return check_neighbours(keys, from);
}

enum err state_keys_scan_next(struct state_keys *keys, struct span *key, struct state_key *row)
{
    bool found;
    *key = (struct span){0};
    *row = (struct state_key){0};
    TRY(store_step(keys->store, keys->scan, &found));
    if (!found)
        return ERR_NONE;
    *key = column_blob(keys->scan, 0);
    return read_row(keys->scan, 1, *key, row);
}

void state_keys_scan_end(struct state_keys *keys)
{
    sqlite3_reset(keys->scan);
}
