#include "storage/state/state_consumers.h"

#include "common/worker.h"
#include "protocol/tables/consumer_rejections.h"
#include "storage/file/columns.h"

enum { ALIVE_ROWS = 256 };

static enum err write_row(struct store *store, sqlite3_stmt *replace, sqlite3_stmt *remove,
                          const struct consumer_update *update)
{
    sqlite3_stmt *statement = update->saved.size > 0 ? replace : remove;
    bind_blob(statement, 1, update->name);
    if (update->saved.size > 0)
        bind_blob(statement, 2, update->saved);
    return store_step(store, statement, NULL);
}

static enum err read_rows(struct store *store, sqlite3_stmt *read, struct consumer_set *set)
{
    bool has_row;
    TRY(store_step(store, read, &has_row));
    if (!has_row || column_blob(read, 0).size != 0 || column_blob(read, 1).size != sizeof(uint64_t))
        return ERR_CORRUPT;
    uint64_t checksum = load_u64(column_blob(read, 1).data);
    for (uint32_t count = 0;; count++) {
        TRY(store_step(store, read, &has_row));
        if (!has_row)
            return checksum == 0 ? ERR_NONE : ERR_CORRUPT;
        const struct consumer_update update = {column_blob(read, 0), column_blob(read, 1)};
        if (count == CONSUMER_SET_MAX + CONSUMER_REJECTIONS_MAX ||
            (set != NULL && consumer_set_apply_update(set, &update) != ERR_NONE))
            return ERR_CORRUPT;
        checksum -= consumer_set_checksum_of_update(&update);
        if (count % ALIVE_ROWS == 0)
            worker_show_alive();
    }
}

enum err state_consumers_write(struct store *store, struct span updates, uint64_t checksum)
{
    SCOPED_STATEMENT *replace = NULL, *remove = NULL;
    struct consumer_update update;
    if (updates.size == 0)
        return ERR_NONE;
    TRY(store_run(store, "CREATE TABLE IF NOT EXISTS consumers(name BLOB PRIMARY KEY,"
                         " row BLOB NOT NULL) STRICT, WITHOUT ROWID"));
    TRY(store_prepare(store, "REPLACE INTO consumers VALUES(?1, ?2)", &replace));
    TRY(store_prepare(store, "DELETE FROM consumers WHERE name = ?1", &remove));
    for (uint64_t count = 1; consumer_set_next_update(&updates, &update); count++) {
        TRY(write_row(store, replace, remove, &update));
        if (count % YIELD_ROWS == 0)
            worker_yield();
    }
    update = (struct consumer_update){SPAN_TEXT(""), SPAN(&checksum, sizeof checksum)};
    return write_row(store, replace, remove, &update);
}

enum err state_consumers_read(struct store *store, struct consumer_set *set)
{
    SCOPED_STATEMENT *read = NULL;
    bool exists;
    TRY(store_has_table(store, "consumers", &exists));
    if (!exists)
        return ERR_NONE;
    TRY(store_prepare(store, "SELECT name, row FROM consumers ORDER BY name", &read));
    return read_rows(store, read, set);
}
