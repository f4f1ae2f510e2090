#include "storage/state/state_tables.h"

#include "common/hash.h"
#include "storage/file/columns.h"
#include "storage/state/state_consumers.h"

enum err state_tables_write(struct store *store, const struct apply_tables *tables,
                            enum apply_table table)
{
    SCOPED_STATEMENT *write = NULL;
    uint64_t kind = apply_tables_kind(table);
    struct span rows = apply_tables_save(tables, table);
    TRY(store_run(store, "CREATE TABLE IF NOT EXISTS tables(kind INTEGER PRIMARY KEY,"
                         " rows BLOB NOT NULL, crc INTEGER NOT NULL) STRICT"));
    TRY(store_prepare(store, "REPLACE INTO tables VALUES(?1, ?2, ?3)", &write));
    bind_u64(write, 1, kind);
    bind_blob(write, 2, rows);
    bind_u64(write, 3, hash_crc32c((uint32_t)kind, rows));
    return store_step(store, write, NULL);
}

static enum err read_row(struct store *store, sqlite3_stmt *read, struct apply_tables *tables,
                         enum apply_table table)
{
    uint64_t kind = apply_tables_kind(table);
    bool row;
    bind_u64(read, 1, kind);
    TRY(store_step(store, read, &row));
    if (!row)
        return ERR_NONE;
    struct span rows = column_blob(read, 0);
    bool is_intact = hash_crc32c((uint32_t)kind, rows) == (uint32_t)column_u64(read, 1) &&
                     apply_tables_load(tables, table, rows) == ERR_NONE;
    sqlite3_reset(read);
    return is_intact ? ERR_NONE : ERR_CORRUPT;
}

static enum err read_rows(struct store *store, struct apply_tables *tables)
{
    SCOPED_STATEMENT *read = NULL;
    bool row;
    TRY(store_has_table(store, "tables", &row));
    if (!row)
        return ERR_NONE;
    TRY(store_prepare(store, "SELECT rows, crc FROM tables WHERE kind = ?1", &read));
    for (uint32_t table = 0; table < APPLY_TABLE_COUNT; table++)
        TRY(read_row(store, read, tables, (enum apply_table)table));
    return ERR_NONE;
}

enum err state_tables_read(struct store *store, struct apply_tables *tables)
{
    apply_tables_close(tables);
    TRY(state_consumers_read(store, &tables->consumer_set));
    return read_rows(store, tables);
}

enum err state_tables_check(struct store *store)
{
    TRY(state_consumers_read(store, NULL));
    struct apply_tables *tables = bytes_zeroed(1, sizeof *tables);
    enum err err = read_rows(store, tables);
    bytes_free(tables);
    return err;
}
