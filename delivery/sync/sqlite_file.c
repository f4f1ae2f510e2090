#include "delivery/sync/sqlite_file.h"

#include "common/hash.h"

/* The busy timeout is short, because a writer that waits for one slow reader blocks all new
 * readers. */
enum { BUSY_WAIT_MS = 500 };

static void packed_header(sqlite3_context *context, int count, sqlite3_value **values)
{
    (void)count;
    const uint8_t *packed = sqlite3_value_blob(values[0]);
    const struct ca_row row = {.headers = {packed, (size_t)sqlite3_value_bytes(values[0])}};
    struct span value = row_header(&row, (const char *)sqlite3_value_text(values[1]));
    sqlite3_result_text(context, (const char *)value.data, (int)value.size, SQLITE_TRANSIENT);
}

static void row_checksum(sqlite3_context *context, int count, sqlite3_value **values)
{
    uint32_t crc = 0;
    for (int i = 0; i < count; i++) {
        const uint8_t type = (uint8_t)sqlite3_value_type(values[i]);
        const void *data = sqlite3_value_blob(values[i]);
        crc = hash_crc32c(crc, SPAN(&type, 1));
        crc = hash_crc32c(crc, SPAN(data, (size_t)sqlite3_value_bytes(values[i])));
    }
    sqlite3_result_int64(context, crc);
}

enum err sqlite_file_open(struct sqlite_file *database, const char *path, const char *temporary,
                          struct failure *failure)
{
    database->failure = failure;
    sqlite3_free(sqlite3_temp_directory);
    sqlite3_temp_directory = sqlite3_mprintf("%s", temporary);
    int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_NOFOLLOW;
    int result = sqlite3_open_v2(path, &database->db, flags, NULL);
    if (result != SQLITE_OK)
        return failure_set(failure, ERR_IO, "%s: %s", sqlite3_errstr(result), path);
    TRY(sqlite_file_check(database, sqlite3_create_function(database->db, "packed_header", 2,
                                                            SQLITE_UTF8 | SQLITE_DIRECTONLY, NULL,
                                                            packed_header, NULL, NULL)));
    TRY(sqlite_file_check(database, sqlite3_create_function(database->db, "row_checksum", -1,
                                                            SQLITE_UTF8 | SQLITE_DIRECTONLY, NULL,
                                                            row_checksum, NULL, NULL)));
    TRY(sqlite_file_check(database, sqlite3_busy_timeout(database->db, BUSY_WAIT_MS)));
    return sqlite_file_run(database, "PRAGMA main.secure_delete = ON");
}

void sqlite_file_close(struct sqlite_file *database)
{
    sqlite3_stmt *statement = NULL;
    if (database->db == NULL)
        return;
    /* An unfinished query of a virtual table, such as pragma_user_version, owns further statements.
     * A reset finalizes those, which would otherwise be finalized twice. */
    while ((statement = sqlite3_next_stmt(database->db, statement)) != NULL)
        sqlite3_reset(statement);
    while ((statement = sqlite3_next_stmt(database->db, NULL)) != NULL)
        sqlite3_finalize(statement);
    sqlite3_close(database->db);
    database->db = NULL;
}

enum err sqlite_file_check(struct sqlite_file *database, int result)
{
    if (result == SQLITE_OK || result == SQLITE_ROW || result == SQLITE_DONE)
        return ERR_NONE;
    bool is_corrupt = result == SQLITE_CORRUPT || result == SQLITE_NOTADB;
    enum err err = is_corrupt ? ERR_CORRUPT : result == SQLITE_BUSY ? ERR_BUSY : ERR_IO;
    database->has_failed = database->has_failed || err != ERR_BUSY;
    const char *path = sqlite3_db_filename(database->db, "main");
    int cause = sqlite3_system_errno(database->db);
    if (cause != 0 && (result == SQLITE_IOERR || result == SQLITE_CANTOPEN))
        return failure_set(database->failure, err, "%s: cannot update %s", strerror(cause), path);
    return failure_set(database->failure, err, "%s: %s", sqlite3_errstr(result), path);
}

enum err sqlite_file_run(struct sqlite_file *database, const char *sql)
{
    return sqlite_file_check(database, sqlite3_exec(database->db, sql, NULL, NULL, NULL));
}

enum err sqlite_file_prepare(struct sqlite_file *database, const char *sql,
                             sqlite3_stmt **statement)
{
    return sqlite_file_check(database, sqlite3_prepare_v2(database->db, sql, -1, statement, NULL));
}

enum err sqlite_file_execute(struct sqlite_file *database, sqlite3_stmt *statement)
{
    bool has_row;
    return sqlite_file_next(database, statement, &has_row);
}

enum err sqlite_file_next(struct sqlite_file *database, sqlite3_stmt *statement, bool *has_row)
{
    int result = sqlite3_step(statement);
    enum err err = sqlite_file_check(database, result);
    *has_row = result == SQLITE_ROW;
    if (!*has_row)
        sqlite3_reset(statement);
    return err;
}

enum err sqlite_file_number(struct sqlite_file *database, const char *sql, uint64_t *number)
{
    sqlite3_stmt *query;
    bool has_row;
    TRY(sqlite_file_prepare(database, sql, &query));
    enum err err = sqlite_file_next(database, query, &has_row);
    *number = has_row ? (uint64_t)sqlite3_column_int64(query, 0) : 0;
    sqlite3_finalize(query);
    return err;
}

struct span sqlite_file_column(sqlite3_stmt *statement, int column)
{
    const void *data = sqlite3_column_blob(statement, column);
    return SPAN(data, (size_t)sqlite3_column_bytes(statement, column));
}
