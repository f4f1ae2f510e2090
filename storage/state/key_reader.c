#include "storage/state/key_reader.h"

#include "common/hash.h"
#include "protocol/wire.h"
#include "storage/file/columns.h"

enum { KEY, ID, REMOVED, ROW, CRC, ROWID }; /* the columns of a result */
/* The change id of a stored row is always within its first ROW_HEAD_BYTES bytes, even if the row
 * begins with a reference into the log (value_ref.h). */
enum { ROW_HEAD_BYTES = 32 };

#define SELECT(table) "SELECT key, id, removed, row, crc FROM " table
#define IN_ORDER      " WHERE key >= ?1 ORDER BY key"

/* Finds the index entry just before or after ?1, depending on `side`, and checks that its key
 * equals the key in the table row that it points to. */
#define IS_INTACT(table, side)                                                     \
    "coalesce((SELECT i.key IS t.key FROM " table " AS i LEFT JOIN " table " AS t" \
    " ON t.rowid = i.rowid WHERE i.key " side " LIMIT 1), 1)"
#define NEIGHBOURS(table)                                                     \
    "SELECT " IS_INTACT(table, "< ?1 ORDER BY i.key DESC") " AND " IS_INTACT( \
        table, ">= ?1 ORDER BY i.key")

/* VERSIONS scans a table without reading large values. The checksum of a large row is skipped too,
 * because it is stored after the value. For such a row, the result's CRC column instead holds 1 if
 * the index entry and the table row have the same key, and 0 otherwise. */
#define IF_SMALL "CASE WHEN length(row) <= 2048 THEN"
#define VERSIONS(table)                                                                   \
    "SELECT key, id, removed, " IF_SMALL " row END, " IF_SMALL " crc ELSE key IS (SELECT" \
    " t.key FROM " table " AS t WHERE t.rowid = i.rowid) END, rowid FROM " table " AS i" IN_ORDER

/* STORED has the same columns. It begins at the row of the key ?1, or else at the last row. */
#define STORED(table)                                                                        \
    "SELECT key, id, removed, " IF_SMALL " row END, " IF_SMALL " crc ELSE rowid IS (SELECT"  \
    " i.rowid FROM " table " AS i WHERE i.key = t.key) END, rowid FROM " table " AS t WHERE" \
    " rowid <= coalesce((SELECT rowid FROM " table " WHERE key = ?1), 0x7fffffffffffffff)"   \
    " ORDER BY rowid DESC"

#define WALK "SELECT key, id, removed, row, crc, rowid FROM keys WHERE rowid > ?1 ORDER BY rowid"

#define STATEMENTS(table)                                                                      \
    table, SELECT(table) " WHERE key = ?1", NEIGHBOURS(table),                                 \
        SELECT(table) " ORDER BY rowid DESC LIMIT 1", SELECT(table) IN_ORDER, VERSIONS(table), \
        STORED(table)

static const struct {
    const char *name, *read, *neighbours, *last, *scan_rows, *scan_versions, *scan_stored;
} sql[] = {
    [KEY_TABLE_KEYS] = {STATEMENTS("keys")},
    [KEY_TABLE_TOMBSTONES] = {STATEMENTS("tombstones")},
};

static struct state_key row_of(sqlite3_stmt *result)
{
    return (struct state_key){column_u64(result, ID), column_u64(result, REMOVED) != 0,
                              column_blob(result, ROW)};
}

static enum err check_row(sqlite3_stmt *result, const struct state_key *row)
{
    uint32_t crc = key_reader_crc(column_blob(result, KEY), row);
    return crc == (uint32_t)column_u64(result, CRC) && row->id > 0 ? ERR_NONE : ERR_CORRUPT;
}

/* Verifies a large row without its checksum, by comparing the id column with the id at the start of
 * the encoded change. */
static enum err check_large_row(struct key_reader *reader)
{
    uint8_t head[ROW_HEAD_BYTES];
    sqlite3_blob *blob = NULL;
    SCOPED(bytes) id = {0};
    if (column_u64(reader->scan, CRC) == 0)
        return ERR_CORRUPT;
    int result = sqlite3_blob_open(reader->store->db, "main", sql[reader->table].name, "row",
                                   sqlite3_column_int64(reader->scan, ROWID), 0, &blob);
    if (result == SQLITE_OK)
        result = sqlite3_blob_read(blob, head, sizeof head, 0);
    sqlite3_blob_close(blob);
    TRY(result == SQLITE_ERROR ? ERR_CORRUPT : store_check(reader->store, result));
    wire_pack_counter(&id, "id", reader->row.id);
    return memmem(head, sizeof head, id.data, id.size) != NULL ? ERR_NONE : ERR_CORRUPT;
}

/* Verifies that a key is really absent, and not hidden by a corrupt index. If a flipped bit has led
 * the search to a wrong position, a corrupt key is next to that position, so the index entries on
 * both sides of the position are checked. */
static enum err check_neighbours(struct key_reader *reader, struct span key)
{
    bool found;
    bind_blob(reader->neighbours, 1, key);
    TRY(store_step(reader->store, reader->neighbours, &found));
    bool is_intact = found && column_u64(reader->neighbours, 0) != 0;
    sqlite3_reset(reader->neighbours);
    return is_intact ? ERR_NONE : ERR_CORRUPT;
}

/* Reads one row. It is copied so that the statement can be reset, because an active statement would
 * block every checkpoint. */
static enum err read_one(struct key_reader *reader, sqlite3_stmt *read, struct state_key *row)
{
    bool found;
    *row = (struct state_key){0};
    TRY(store_step(reader->store, read, &found));
    if (!found)
        return ERR_NONE;
    *row = row_of(read);
    enum err err = check_row(read, row);
    bytes_assign(&reader->found, row->row);
    row->row = bytes_span(&reader->found);
    sqlite3_reset(read);
    return err;
}

/* Rowids have no checksum. Deletions leave gaps between them, but so does a corrupt pointer to a
 * page, so a gap is verified by a search from its other side. */
static enum err check_rowid(struct key_reader *reader, sqlite3_stmt *before, uint64_t previous,
                            uint64_t rowid)
{
    bool found;
    if (rowid <= previous + 1)
        return rowid > previous ? ERR_NONE : ERR_CORRUPT;
    sqlite3_reset(before);
    bind_u64(before, 1, rowid);
    TRY(store_step(reader->store, before, &found));
    return column_u64(before, 0) <= previous ? ERR_NONE : ERR_CORRUPT;
}

/* ---- public, in header order ----------------------------------------------------------------- */

uint32_t key_reader_crc(struct span key, const struct state_key *row)
{
    uint64_t numbers[] = {row->id, row->removed};
    uint32_t crc = hash_crc32c(0, SPAN(numbers, sizeof numbers));
    return hash_crc32c(hash_crc32c(crc, key), row->row);
}

enum err key_reader_open(struct key_reader *reader, struct store *store, enum key_table table)
{
    TRY(store_prepare(store, sql[table].read, &reader->read));
    TRY(store_prepare(store, sql[table].neighbours, &reader->neighbours));
    TRY(store_prepare(store, sql[table].last, &reader->last));
    TRY(store_prepare(store, sql[table].scan_rows, &reader->scan_rows));
    TRY(store_prepare(store, sql[table].scan_versions, &reader->scan_versions));
    TRY(store_prepare(store, sql[table].scan_stored, &reader->scan_stored));
    reader->store = store;
    reader->table = table;
    return ERR_NONE;
}

void key_reader_close(struct key_reader *reader)
{
    sqlite3_finalize(reader->read);
    sqlite3_finalize(reader->neighbours);
    sqlite3_finalize(reader->last);
    sqlite3_finalize(reader->scan_rows);
    sqlite3_finalize(reader->scan_versions);
    sqlite3_finalize(reader->scan_stored);
    bytes_close(&reader->found);
    *reader = (struct key_reader){0};
}

enum err key_reader_find(struct key_reader *reader, struct span key, struct state_key *row)
{
    bind_blob(reader->read, 1, key);
    TRY(read_one(reader, reader->read, row));
    return row->id != 0 ? ERR_NONE : check_neighbours(reader, key);
}

enum err key_reader_last_id(struct key_reader *reader, uint64_t *id)
{
    struct state_key row;
    TRY(read_one(reader, reader->last, &row));
    *id = row.id;
    return ERR_NONE;
}

enum err key_reader_begin(struct key_reader *reader, struct span from, bool skips_values)
{
    key_reader_end(reader);
    TRY(check_neighbours(reader, from));
    reader->scan = skips_values ? reader->scan_versions : reader->scan_rows;
    bind_blob(reader->scan, 1, from);
    return key_reader_next(reader);
}

/* If a corrupt page has led the search to another row, the scan begins at the last row too. */
enum err key_reader_begin_stored(struct key_reader *reader, struct span from)
{
    key_reader_end(reader);
    reader->scan = reader->scan_stored;
    bind_blob(reader->scan, 1, from);
    TRY(key_reader_next(reader));
    if (from.size == 0 || span_equal(reader->key, from))
        return ERR_NONE;
    sqlite3_reset(reader->scan);
    sqlite3_bind_null(reader->scan, 1);
    return key_reader_next(reader);
}

enum err key_reader_next(struct key_reader *reader)
{
    bool found;
    reader->key = (struct span){0};
    reader->row = (struct state_key){0};
    TRY(store_step(reader->store, reader->scan, &found));
    if (!found)
        return ERR_NONE;
    reader->key = column_blob(reader->scan, KEY);
    reader->row = row_of(reader->scan);
    if (reader->scan != reader->scan_rows && reader->row.row.size == 0)
        return check_large_row(reader);
    return check_row(reader->scan, &reader->row);
}

void key_reader_end(struct key_reader *reader)
{
    sqlite3_reset(reader->scan);
    reader->scan = NULL;
    reader->key = (struct span){0};
    reader->row = (struct state_key){0};
}

enum err key_reader_walk(struct key_reader *reader, struct stored_walk *walk, stored_visitor *visit,
                         void *owner)
{
    SCOPED_STATEMENT *version = NULL; /* stays active, and so holds one read transaction */
    SCOPED_STATEMENT *rows = NULL;
    SCOPED_STATEMENT *before = NULL;
    bool found;
    TRY(store_prepare(reader->store, "PRAGMA schema_version", &version));
    TRY(store_prepare(reader->store, WALK, &rows));
    TRY(store_prepare(reader->store, "SELECT max(rowid) FROM keys WHERE rowid < ?1", &before));
    TRY(store_step(reader->store, version, &found));
    if (walk->schema_version != column_u64(version, 0)) /* a VACUUM may have changed the rowids */
        *walk = (struct stored_walk){.schema_version = column_u64(version, 0)};
    bind_u64(rows, 1, walk->rowid);
    for (;;) {
        TRY(store_step(reader->store, rows, &found));
        if (!found)
            return ERR_NONE;
        struct state_key row = row_of(rows);
        TRY(check_row(rows, &row));
        TRY(check_rowid(reader, before, walk->rowid, column_u64(rows, ROWID)));
        walk->rowid = column_u64(rows, ROWID);
        enum err err = visit(owner, column_blob(rows, KEY), &row);
        if (err == ERR_BUSY) /* tests the search with which the next call will begin */
            TRY(key_reader_find(reader, column_blob(rows, KEY), &row));
        TRY(err);
    }
}
