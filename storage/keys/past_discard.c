#include "storage/keys/past_discard.h"

#include "storage/file/columns.h"

enum { STEP_BYTES = 4 << 20 };

/* Selects the rowid and content size of the next row. The query is cheap, because SQLite knows the
 * length of a blob without reading the blob. */
#define NEXT_SIZE(table) \
    "SELECT rowid, length(content) FROM " table " WHERE rowid > ?1 ORDER BY rowid LIMIT 1"

static const struct {
    const char *next_size;
    enum key_statement find, remove, add;
} kept[] = {
    {NEXT_SIZE("purged"), KEY_PURGED_AT_ROWID, KEY_PURGED_REMOVE, KEY_PURGED_SET},
    {NEXT_SIZE("replaced"), KEY_REPLACED_FIND, KEY_REPLACED_REMOVE, KEY_REPLACED_ADD},
};

/* Discards one value and records its loss. The row is deleted rather than updated, because SQLite
 * does not merge pages after an update. */
static enum err discard(const struct past_discard *pass, const struct past_base *base,
                        struct key_tables *tables, uint64_t last_id)
{
    enum key_statement add = kept[pass->table].add;
    struct key_row row;
    TRY(key_tables_read(tables, kept[pass->table].find, &(struct key_row){.id = pass->rowid},
                        &row));
    if (row.id == 0)
        return ERR_CORRUPT;
    TRY(key_tables_write(tables, kept[pass->table].remove, &row));
    return past_base_lose(base, tables, add, row, add == KEY_REPLACED_ADD ? row.id : last_id);
}

static enum err visit_rows(struct past_discard *pass, const struct past_base *base,
                           struct key_tables *tables, uint64_t last_id, sqlite3_stmt *next)
{
    uint64_t end_bytes = pass->bytes + STEP_BYTES;
    for (uint32_t i = 0; i < KEY_TABLES_STEP_ROWS && pass->bytes < end_bytes && !pass->done; i++) {
        bool found;
        bind_u64(next, 1, pass->rowid);
        TRY(store_step(tables->store, next, &found));
        if (!found) {
            pass->rowid = 0;
            pass->done = ++pass->table == COUNT_OF(kept);
            break;
        }
        pass->rowid = column_u64(next, 0);
        uint64_t size = column_u64(next, 1);
        sqlite3_reset(next);
        if (size < (pass->only_large ? PAST_VALUES_LARGE_BYTES : 1))
            continue;
        pass->bytes += size;
        pass->has_large = pass->has_large || size >= PAST_VALUES_LARGE_BYTES;
        if (pass->wanted_bytes == 0)
            continue;
        TRY(discard(pass, base, tables, last_id));
        pass->done = pass->bytes >= pass->wanted_bytes;
    }
    return ERR_NONE;
}

enum err past_discard_step(struct past_discard *pass, const struct past_base *base,
                           struct key_tables *tables, uint64_t last_id)
{
    sqlite3_stmt *next = NULL;
    bool exists;
    TRY(store_has_table(tables->store, "purged", &exists));
    pass->done = !exists;
    if (pass->done)
        return ERR_NONE;
    TRY(store_begin(tables->store));
    enum err err = store_prepare(tables->store, kept[pass->table].next_size, &next);
    if (err == ERR_NONE)
        err = visit_rows(pass, base, tables, last_id, next);
    sqlite3_finalize(next);
    return key_tables_finish(tables, err);
}
