#include "storage/file/pragma.h"

#include "common/bytes.h"
#include "common/clock.h"
#include "common/log.h"
#include "storage/file/store_error.h"

#include <stdio.h>
#include <stdlib.h>

struct pragma {
    const char *set, *get, *wanted;
};

static const char *path_of(sqlite3 *db)
{
    const char *path = sqlite3_db_filename(db, "main");
    return path != NULL ? path : "";
}

static enum err check_result(sqlite3 *db, const char *sql, int result)
{
    enum err err = store_error_of(db, result);
    if (store_error_is_logged(err, clock_now_ms()))
        log_error("sqlite_refused", kv_text("file", path_of(db)), kv_text("pragma", sql),
                  kv_u64("code", (uint64_t)result), kv_text("text", sqlite3_errmsg(db)),
                  kv_u64("errno", (uint64_t)sqlite3_system_errno(db)));
    return err;
}

static enum err set_pragma(sqlite3 *db, const char *set, const char *get, const char *wanted)
{
    char value[64];
    TRY(pragma_query(db, set, value, sizeof value));
    TRY(pragma_query(db, get, value, sizeof value));
    if (strcmp(value, wanted) == 0)
        return ERR_NONE;
    log_error("pragma_refused", kv_text("file", path_of(db)), kv_text("pragma", set),
              kv_text("answer", value));
    return ERR_IO;
}

static enum err set_all(sqlite3 *db, const struct pragma *pragmas, size_t count)
{
    for (size_t i = 0; i < count; i++)
        TRY(set_pragma(db, pragmas[i].set, pragmas[i].get, pragmas[i].wanted));
    return ERR_NONE;
}

static enum err set_number(sqlite3 *db, const char *name, int64_t number)
{
    char set[64], get[64], wanted[32];
    snprintf(set, sizeof set, "PRAGMA %s = %lld", name, (long long)number);
    snprintf(get, sizeof get, "PRAGMA %s", name);
    snprintf(wanted, sizeof wanted, "%lld", (long long)number);
    return set_pragma(db, set, get, wanted);
}

/* Sets the page size and auto_vacuum of an empty database. SQLite can set them only before the
 * first page is written. */
static enum err set_layout(sqlite3 *db, const struct schema *schema)
{
    char pages[32];
    TRY(pragma_query(db, "PRAGMA page_count", pages, sizeof pages));
    if (strcmp(pages, "0") != 0)
        return ERR_NONE;
    TRY(set_number(db, "page_size", schema->page_size));
    if (!schema->auto_vacuum)
        return ERR_NONE;
    return set_pragma(db, "PRAGMA auto_vacuum = INCREMENTAL", "PRAGMA auto_vacuum", "2");
}

/* ---- public, in header order ---------------------------------------------------------------- */

enum err pragma_set_common(sqlite3 *db)
{
    static const struct pragma pragmas[] = {
        {"PRAGMA trusted_schema = OFF", "PRAGMA trusted_schema", "0"},
        {"PRAGMA cell_size_check = ON", "PRAGMA cell_size_check", "1"},
        {"PRAGMA foreign_keys = ON", "PRAGMA foreign_keys", "1"},
        {"PRAGMA mmap_size = 0", "PRAGMA mmap_size", "0"},
        {"PRAGMA cache_spill = OFF", "PRAGMA cache_spill", "0"},
        {"PRAGMA temp_store = MEMORY", "PRAGMA temp_store", "2"},
    };
    return set_all(db, pragmas, COUNT_OF(pragmas));
}

enum err pragma_set_writer(sqlite3 *db, const struct schema *schema)
{
    static const struct pragma keep_deleted = {"PRAGMA secure_delete = OFF", "PRAGMA secure_delete",
                                               "0"};
    static const struct pragma journal[] = {
        {"PRAGMA journal_mode = WAL", "PRAGMA journal_mode", "wal"},
        {"PRAGMA journal_mode = MEMORY", "PRAGMA journal_mode", "memory"},
    };
    static const struct pragma sync[] = {
        [SCHEMA_FULL] = {"PRAGMA synchronous = FULL", "PRAGMA synchronous", "2"},
        [SCHEMA_NORMAL] = {"PRAGMA synchronous = NORMAL", "PRAGMA synchronous", "1"},
    };
    if (schema->exclusive)
        TRY(pragma_set_exclusive(db));
    TRY(set_layout(db, schema));
    TRY(set_all(db, &keep_deleted, 1));
    TRY(set_all(db, &journal[schema->no_wal], 1));
    TRY(set_all(db, &sync[schema->sync], 1));
    return pragma_set_cache(db, schema->cache_kib);
}

enum err pragma_set_reader(sqlite3 *db, int64_t cache_kib)
{
    static const struct pragma pragmas[] = {
        {"PRAGMA query_only = ON", "PRAGMA query_only", "1"},
        {"PRAGMA wal_autocheckpoint = 0", "PRAGMA wal_autocheckpoint", "0"},
    };
    TRY(set_all(db, pragmas, COUNT_OF(pragmas)));
    return pragma_set_cache(db, cache_kib);
}

enum err pragma_set_cache(sqlite3 *db, int64_t cache_kib)
{
    return set_number(db, "cache_size", -cache_kib);
}

/* ON is not verified, because SQLite then reports the spill threshold instead of 1. */
enum err pragma_set_spill(sqlite3 *db, bool spills)
{
    char value[32];
    if (!spills)
        return set_pragma(db, "PRAGMA cache_spill = OFF", "PRAGMA cache_spill", "0");
    return pragma_query(db, "PRAGMA cache_spill = ON", value, sizeof value);
}

enum err pragma_set_exclusive(sqlite3 *db)
{
    static const struct pragma exclusive = {"PRAGMA locking_mode = EXCLUSIVE",
                                            "PRAGMA locking_mode", "exclusive"};
    return set_all(db, &exclusive, 1);
}

enum err pragma_page_size(sqlite3 *db, uint32_t *page_size)
{
    char text[32];
    TRY(pragma_query(db, "PRAGMA page_size", text, sizeof text));
    *page_size = (uint32_t)strtoul(text, NULL, 10);
    return *page_size > 0 ? ERR_NONE : ERR_IO;
}

enum err pragma_query(sqlite3 *db, const char *sql, char *value, size_t capacity)
{
    sqlite3_stmt *statement = NULL;
    TRY(check_result(db, sql, sqlite3_prepare_v2(db, sql, -1, &statement, NULL)));
    int result = sqlite3_step(statement);
    const unsigned char *text = result == SQLITE_ROW ? sqlite3_column_text(statement, 0) : NULL;
    snprintf(value, capacity, "%s", text ? (const char *)text : "");
    return check_result(db, sql, sqlite3_finalize(statement));
}
