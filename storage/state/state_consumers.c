#include "storage/state/state_consumers.h"

#include "common/worker.h"
#include "protocol/tables/consumer_rejections.h"
#include "storage/file/columns.h"

#include <stdlib.h>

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

/* Orders updates by name. Updates of the same name keep their order, so the newest comes last. */
static int compare_updates(const void *one, const void *other)
{
    const struct consumer_update *a = one, *b = other;
    int order = span_compare(a->name, b->name);
    return order != 0 ? order : (a->name.data > b->name.data) - (a->name.data < b->name.data);
}

/* Writes the updates sorted by name. A large table does not fit in the cache, so unsorted updates
 * would make SQLite write and read each page many times. */
static enum err write_rows(struct store *store, sqlite3_stmt *replace, sqlite3_stmt *remove,
                           struct span updates)
{
    SCOPED(bytes) list = {0};
    for (struct consumer_update update; consumer_set_next_update(&updates, &update);)
        bytes_append(&list, &update, sizeof update);
    struct consumer_update *sorted = (void *)list.data;
    size_t count = list.size / sizeof *sorted;
    if (count > 1)
        qsort(sorted, count, sizeof *sorted, compare_updates);
    for (size_t i = 0; i < count; i++)
        TRY(write_row(store, replace, remove, &sorted[i]));
    return ERR_NONE;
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
    if (updates.size == 0)
        return ERR_NONE;
    TRY(store_run(store, "CREATE TABLE IF NOT EXISTS consumers(name BLOB PRIMARY KEY,"
                         " row BLOB NOT NULL) STRICT, WITHOUT ROWID"));
    TRY(store_prepare(store, "REPLACE INTO consumers VALUES(?1, ?2)", &replace));
    TRY(store_prepare(store, "DELETE FROM consumers WHERE name = ?1", &remove));
    TRY(write_rows(store, replace, remove, updates));
    const struct consumer_update update = {SPAN_TEXT(""), SPAN(&checksum, sizeof checksum)};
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
