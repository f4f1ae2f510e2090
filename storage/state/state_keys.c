#include "storage/state/state_keys.h"

#include "storage/file/columns.h"

bool state_keys_is_intact(struct span key, const struct state_key *row, uint32_t crc)
{
    return key_reader_crc(key, row) == crc && row->id > 0;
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
    if (old.row.size > 0 && key_reader_crc(key, &old) != (uint32_t)sqlite3_value_int64(values[4]))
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
    TRY(store_prepare(store, "SELECT 1 FROM sqlite_schema WHERE name = 'tombstones'",
                      &keys->has_tombstones));
    return key_reader_open(&keys->rows, store, KEY_TABLE_KEYS);
}

void state_keys_close(struct state_keys *keys)
{
    sqlite3_finalize(keys->put);
    sqlite3_finalize(keys->put_batch);
    sqlite3_finalize(keys->has_tombstones);
    key_reader_close(&keys->rows);
    key_reader_close(&keys->tombstones);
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
        bind_u64(put, COLUMNS * i + 5, key_reader_crc(names[i], &rows[i]));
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

static enum err open_tombstones(struct state_keys *keys, bool *exist)
{
    *exist = keys->tombstones.store != NULL;
    if (*exist)
        return ERR_NONE;
    TRY(store_step(keys->store, keys->has_tombstones, exist));
    sqlite3_reset(keys->has_tombstones);
    key_reader_close(&keys->tombstones);
    return *exist ? key_reader_open(&keys->tombstones, keys->store, KEY_TABLE_TOMBSTONES)
                  : ERR_NONE;
}

/* A flush may move a row between two statements, so the tombstones are always read second. */
enum err state_keys_read(struct state_keys *keys, struct span key, struct state_key *row)
{
    bool has_tombstones = false;
    TRY(key_reader_find(&keys->rows, key, row));
    if (row->id == 0)
        TRY(open_tombstones(keys, &has_tombstones));
    return has_tombstones ? key_reader_find(&keys->tombstones, key, row) : ERR_NONE;
}

enum err state_keys_newest_tombstone(struct state_keys *keys, uint64_t *id)
{
    bool exist;
    *id = 0;
    TRY(open_tombstones(keys, &exist));
    return exist ? key_reader_last_id(&keys->tombstones, id) : ERR_NONE;
}

enum err state_keys_scan_begin(struct state_keys *keys, struct span from,
                               struct state_keys_skip skip)
{
    uint64_t newest = 0;
    state_keys_scan_end(keys);
    TRY(key_reader_begin(&keys->rows, from, skip.values));
    if (skip.deletions_to < UINT64_MAX)
        TRY(state_keys_newest_tombstone(keys, &newest));
    return newest > skip.deletions_to ? key_reader_begin(&keys->tombstones, from, skip.values)
                                      : ERR_NONE;
}

enum err state_keys_scan_next(struct state_keys *keys, struct span *key, struct state_key *row)
{
    struct key_reader *rows = &keys->rows, *tombstones = &keys->tombstones;
    *key = (struct span){0};
    *row = (struct state_key){0};
    if (keys->has_taken_row)
        TRY(key_reader_next(rows));
    if (keys->has_taken_tombstone)
        TRY(key_reader_next(tombstones));
    bool has_row = rows->key.size > 0, has_tombstone = tombstones->key.size > 0;
    int order = has_row && has_tombstone ? span_compare(rows->key, tombstones->key) : 0;
    keys->has_taken_row = has_row && order <= 0;
    keys->has_taken_tombstone = has_tombstone && order >= 0;
    *key = keys->has_taken_row ? rows->key : tombstones->key;
    *row = keys->has_taken_row ? rows->row : tombstones->row;
    return ERR_NONE;
}

void state_keys_scan_end(struct state_keys *keys)
{
    key_reader_end(&keys->rows);
    key_reader_end(&keys->tombstones);
    keys->has_taken_row = keys->has_taken_tombstone = false;
}
