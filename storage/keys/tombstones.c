#include "storage/keys/tombstones.h"

#include "common/worker.h"
#include "storage/file/columns.h"

/* The number of extra rows that each flush may move, to work off deletions left over from an
 * earlier feature level. */
enum { BACKLOG_ROWS = 4096 };

struct update {
    struct state *state;
    sqlite3_stmt *find, *drop, *copy;
};

static void update_close(struct update *update)
{
    sqlite3_finalize(update->find);
    sqlite3_finalize(update->drop);
    sqlite3_finalize(update->copy);
}

static enum err update_open(struct update *update)
{
    struct store *store = &update->state->store;
    TRY(store_run(store, "CREATE TABLE IF NOT EXISTS tombstones(key BLOB PRIMARY KEY,"
                         " id INTEGER NOT NULL, removed INTEGER NOT NULL, row BLOB NOT NULL,"
                         " crc INTEGER NOT NULL) STRICT"));
    TRY(store_prepare(store, "SELECT 1 FROM tombstones WHERE key = ?1", &update->find));
    TRY(store_prepare(store, "DELETE FROM tombstones WHERE rowid = ?1", &update->drop));
    return store_prepare(store,
                         "REPLACE INTO tombstones(rowid, key, id, removed, row, crc)"
                         " SELECT id, key, id, removed, row, crc FROM keys"
                         " WHERE key = ?1 AND id = ?2 AND removed",
                         &update->copy);
}

/* Removes the tombstone of a key, if it has one. The row is verified first, because a corrupt index
 * could point to the row of another key. */
static enum err drop_tombstone(struct update *update, struct span key)
{
    struct state *state = update->state;
    struct state_key row;
    bool found;
    bind_blob(update->find, 1, key);
    TRY(store_step(&state->store, update->find, &found));
    sqlite3_reset(update->find);
    if (!found)
        return ERR_NONE;
    TRY(key_reader_find(&state->keys.tombstones, key, &row));
    bind_u64(update->drop, 1, row.id);
    TRY(store_step(&state->store, update->drop, NULL));
    return key_tables_write(&state->tables, KEY_DELETION_REMOVE, &(struct key_row){.id = row.id});
}

static enum err drop_rewritten(struct update *update, const struct string_table *keys)
{
    for (uint32_t number = 0; number < keys->count; number++) {
        TRY(drop_tombstone(update, string_table_text(keys, number)));
        if (number % YIELD_ROWS == 0)
            worker_yield();
    }
    return ERR_NONE;
}

static enum err move_deletions(struct update *update, uint64_t after, uint32_t count_max)
{
    struct state *state = update->state;
    struct key_row next = {.id = after};
    for (uint32_t count = 1; count <= count_max; count++) {
        TRY(key_tables_read(&state->tables, KEY_DELETION_NEXT, &(struct key_row){.id = next.id},
                            &next));
        if (next.id == 0)
            break;
        bind_blob(update->copy, 1, next.key);
        bind_u64(update->copy, 2, next.id);
        TRY(store_step(&state->store, update->copy, NULL));
        TRY(key_tables_write(&state->tables, KEY_TOMBSTONE_REMOVE, &next));
        if (count % YIELD_ROWS == 0)
            worker_yield();
    }
    return ERR_NONE;
}

enum err tombstones_update(struct state *state, const struct collection *written)
{
    SCOPED(update) update = {.state = state};
    struct key_row oldest;
    uint64_t moved_id;
    TRY(key_tables_read(&state->tables, KEY_DELETION_NEXT, &(struct key_row){0}, &oldest));
    if (oldest.id == 0)
        return ERR_NONE;
    TRY(update_open(&update));
    TRY(state_keys_newest_tombstone(&state->keys, &moved_id));
    TRY(drop_rewritten(&update, &written->keys));
    return move_deletions(&update, moved_id, written->keys.count + BACKLOG_ROWS);
}

enum err tombstones_remove(struct store *store, uint64_t id)
{
    SCOPED_STATEMENT *remove = NULL;
    bool exists;
    TRY(store_has_table(store, "tombstones", &exists));
    if (!exists)
        return ERR_NONE;
    TRY(store_prepare(store, "DELETE FROM tombstones WHERE rowid <= ?1 AND id <= ?1", &remove));
    bind_u64(remove, 1, id);
    return store_step(store, remove, NULL);
}
