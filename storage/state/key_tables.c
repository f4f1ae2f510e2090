#include "storage/state/key_tables.h"

#include "common/hash.h"
#include "storage/file/columns.h"

enum { CHECK_BYTES = 256 << 10 };

#define TABLE(name, id, key)                                                                   \
    "CREATE TABLE " name "(id INTEGER " id ", ts INTEGER NOT NULL, key BLOB NOT NULL " key "," \
    " content BLOB NOT NULL, crc INTEGER NOT NULL) STRICT;"

static const char schema[] = TABLE("expiries", "PRIMARY KEY", "") /**/
    TABLE("deletions", "PRIMARY KEY", "")                         /**/
    TABLE("replaced", "PRIMARY KEY", "")                          /**/
    TABLE("purged", "NOT NULL", "UNIQUE")                         /**/
    TABLE("notes", "PRIMARY KEY", "")                             /**/
    "CREATE INDEX expiries_by_time ON expiries(ts)";

#define SELECT "SELECT id, ts, key, content, crc FROM "
#define VALUES " VALUES(?1, ?2, ?3, ?4, ?5)"

/* ?1 is the id, ?2 the time, and ?3 the key. The constant 256 is KEY_TABLES_STEP_ROWS. */
static const char *const statements[KEY_STATEMENT_COUNT] = {
    [KEY_EXPIRY_ADD] = "INSERT INTO expiries" VALUES,
    [KEY_EXPIRY_REMOVE] = "DELETE FROM expiries WHERE id = ?1",
    [KEY_EXPIRY_NEXT] = SELECT "expiries WHERE ts = ?2 AND id > ?1 UNION ALL " SELECT
                               "expiries WHERE ts > ?2 ORDER BY ts, id LIMIT 1",
    [KEY_EXPIRY_BELOW] = SELECT "expiries WHERE id < ?1 ORDER BY id DESC LIMIT 1",
    [KEY_DELETION_ADD] = "INSERT INTO deletions" VALUES,
    [KEY_DELETION_REMOVE] = "DELETE FROM deletions WHERE id = ?1",
    [KEY_DELETION_NEXT] = SELECT "deletions WHERE id > ?1 ORDER BY id LIMIT 1",
    [KEY_DELETION_UP_TO] = SELECT "deletions WHERE id <= ?1 ORDER BY id DESC LIMIT 1",
    [KEY_TOMBSTONE_REMOVE] = "DELETE FROM keys WHERE key = ?3 AND id = ?1 AND removed",
    /* Here ?2 is a rowid. */
    [KEY_TOMBSTONE_SWEEP] =
        "DELETE FROM keys WHERE rowid < ?2 AND rowid >= ?2 - 256 AND removed AND id <= ?1",
    [KEY_REPLACED_ADD] = "INSERT INTO replaced" VALUES,
    [KEY_REPLACED_FIND] = SELECT "replaced WHERE id = ?1",
    [KEY_REPLACED_REMOVE] = "DELETE FROM replaced WHERE id = ?1",
    [KEY_REPLACED_PRUNE] = "DELETE FROM replaced WHERE id IN"
                           " (SELECT id FROM replaced WHERE id < ?1 ORDER BY id LIMIT 256)",
    [KEY_PURGED_SET] = "INSERT INTO purged" VALUES " ON CONFLICT(key) DO UPDATE SET"
                       " id = ?1, ts = ?2, content = ?4, crc = ?5",
    [KEY_PURGED_FIND] = SELECT "purged WHERE key = ?3",
    [KEY_PURGED_AT_ROWID] = SELECT "purged WHERE rowid = ?1",
    [KEY_PURGED_REMOVE] = "DELETE FROM purged WHERE key = ?3",
    [KEY_PURGED_CLEAR] = "DELETE FROM purged",
    [KEY_NOTE_SET] = "REPLACE INTO notes" VALUES,
    [KEY_NOTE_FIND] = SELECT "notes WHERE id = ?1",
};

/* Selects the rows to verify, in descending rowid order. Each row is also looked up a second time
 * with the clause `search`, and the last column is the rowid that this lookup finds. In an intact
 * table, the two rowids are equal. */
#define CHECK_ROWS(table, search)                                                              \
    "SELECT id, ts, key, content, crc, rowid, (SELECT s.rowid FROM " table " AS s " search ")" \
    " FROM " table " AS t WHERE rowid < ?1 ORDER BY rowid DESC"

static const char *const checks[KEY_TABLES_COUNT] = {
    CHECK_ROWS("expiries", "INDEXED BY expiries_by_time WHERE s.ts = t.ts AND s.id = t.id"),
    CHECK_ROWS("deletions", "WHERE s.id = t.id"),
    CHECK_ROWS("replaced", "WHERE s.id = t.id"),
    CHECK_ROWS("purged", "WHERE s.key = t.key"),
    CHECK_ROWS("notes", "WHERE s.id = t.id"),
};

static uint32_t crc_of(const struct key_row *row)
{
    const uint64_t numbers[] = {row->id, row->ts, row->key.size};
    uint32_t crc = hash_crc32c(0, SPAN(numbers, sizeof numbers));
    return hash_crc32c(hash_crc32c(crc, row->key), row->content);
}

static enum err read_columns(sqlite3_stmt *from, struct key_row *row)
{
    *row = (struct key_row){column_u64(from, 0), column_u64(from, 1), column_blob(from, 2),
                            column_blob(from, 3)};
    return crc_of(row) == (uint32_t)column_u64(from, 4) ? ERR_NONE : ERR_CORRUPT;
}

static enum err find_tables(struct key_tables *tables)
{
    return tables->exist ? ERR_NONE : store_has_table(tables->store, "notes", &tables->exist);
}

static enum err run(struct key_tables *tables, enum key_statement statement,
                    const struct key_row *arguments, bool *has_row)
{
    sqlite3_stmt **prepared = &tables->statements[statement];
    if (*prepared == NULL)
        TRY(store_prepare(tables->store, statements[statement], prepared));
    int count = sqlite3_bind_parameter_count(*prepared);
    if (count >= 1)
        bind_u64(*prepared, 1, arguments->id);
    if (count >= 2)
        bind_u64(*prepared, 2, arguments->ts);
    if (count >= 3)
        bind_blob(*prepared, 3, arguments->key);
    if (count == 5) {
        bind_blob(*prepared, 4, arguments->content);
        bind_u64(*prepared, 5, crc_of(arguments));
    }
    return store_step(tables->store, *prepared, has_row);
}

static enum err check_rows(struct store *store, sqlite3_stmt *rows, uint64_t *below)
{
    for (size_t count = 0, bytes = 0; count < KEY_TABLES_STEP_ROWS && bytes < CHECK_BYTES;
         count++) {
        struct key_row row;
        bool found;
        TRY(store_step(store, rows, &found));
        if (!found)
            return ERR_NONE;
        TRY(read_columns(rows, &row));
        uint64_t rowid = column_u64(rows, 5);
        if (rowid != column_u64(rows, 6) || (*below != 0 && rowid >= *below))
            return ERR_CORRUPT;
        *below = rowid;
        bytes += row.content.size;
    }
    return ERR_BUSY;
}

/* ---- public, in header order ----------------------------------------------------------------- */

void key_tables_close(struct key_tables *tables)
{
    for (size_t i = 0; i < KEY_STATEMENT_COUNT; i++)
        sqlite3_finalize(tables->statements[i]);
    bytes_close(&tables->found);
    *tables = (struct key_tables){0};
}

enum err key_tables_create(struct key_tables *tables)
{
    TRY(find_tables(tables));
    if (!tables->exist)
        TRY(store_run(tables->store, schema));
    tables->exist = true;
    return ERR_NONE;
}

enum err key_tables_finish(struct key_tables *tables, enum err err)
{
    if (err == ERR_NONE)
        err = store_commit(tables->store);
    if (err != ERR_NONE) {
        store_rollback(tables->store);
        key_tables_forget(tables);
    }
    return err;
}

void key_tables_forget(struct key_tables *tables)
{
    tables->exist = false;
}

enum err key_tables_write(struct key_tables *tables, enum key_statement statement,
                          const struct key_row *arguments)
{
    return run(tables, statement, arguments, NULL);
}

/* The row is copied so that the statement can be reset, because an active statement would block
 * every checkpoint. */
enum err key_tables_read(struct key_tables *tables, enum key_statement statement,
                         const struct key_row *arguments, struct key_row *row)
{
    bool found = false;
    TRY(find_tables(tables));
    if (tables->exist)
        TRY(run(tables, statement, arguments, &found));
    *row = (struct key_row){0};
    if (!found)
        return ERR_NONE;
    enum err err = read_columns(tables->statements[statement], row);
    bytes_clear(&tables->found);
    bytes_reserve(&tables->found, row->key.size + row->content.size + 1);
    bytes_append_span(&tables->found, row->key);
    bytes_append_span(&tables->found, row->content);
    row->key.data = tables->found.data;
    row->content.data = tables->found.data + row->key.size;
    sqlite3_reset(tables->statements[statement]);
    return err;
}

enum err key_tables_check(struct key_tables *tables, uint32_t table, uint64_t *below)
{
    SCOPED_STATEMENT *rows = NULL;
    TRY(find_tables(tables));
    if (!tables->exist)
        return ERR_NONE;
    TRY(store_prepare(tables->store, checks[table], &rows));
    bind_u64(rows, 1, *below != 0 ? *below : INT64_MAX);
    return check_rows(tables->store, rows, below);
}
