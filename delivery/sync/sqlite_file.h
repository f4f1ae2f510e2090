/* sqlite_file.h - an SQLite connection whose errors are described in a struct failure.
 *
 * On failure, the functions return ERR_BUSY if another connection holds a lock, ERR_CORRUPT if the
 * file is not a valid database, and ERR_IO otherwise. */
#ifndef DELIVERY_SYNC_SQLITE_FILE_H
#define DELIVERY_SYNC_SQLITE_FILE_H

#include "client/sqlite/checkpoint_tables.h"
#include "delivery/sync/failure.h"
#include "delivery/format/row_header.h"

/* An SQL expression for the value of the header `name` of a row. The `headers` column holds JSON
 * text, or a msgpack blob if JSON cannot represent the headers. */
#define DATABASE_HEADER(name)                                                         \
    "(CASE typeof(headers) WHEN 'text' THEN"                                          \
    " CASE WHEN json_valid(headers) THEN json_extract(headers, '$.\"" name "\"') END" \
    " WHEN 'blob' THEN packed_header(headers, '" name "') END)"

#define DATABASE_IS_PRIVATE    DATABASE_HEADER(PRIVATE_HEADER) " IS 'true'"
#define DATABASE_IS_EXECUTABLE DATABASE_HEADER(MODE_HEADER) " IS '" MODE_EXECUTABLE "'"

#define DATABASE_HAS_PRIVATE(rows) \
    "SELECT EXISTS (SELECT 1 FROM " rows " WHERE " DATABASE_IS_PRIVATE ")"

/* A query for the checksum of all rows. It is the sum of per-row checksums, so it can be updated
 * after a write by reading only the affected rows. */
#define DATABASE_CHECKSUM "SELECT sum(row_checksum(" CHECKPOINT_COLUMNS ")) FROM changes"

/* It is safe to close a zeroed struct. */
struct sqlite_file {
    sqlite3 *db;
    struct failure *failure;
    bool has_failed; /* an error other than ERR_BUSY has occurred */
};

/* A statement that SCOPED finalizes. */
struct query {
    sqlite3_stmt *statement;
};

static inline void query_close(struct query *query)
{
    sqlite3_finalize(query->statement);
}

/* Opens a file that exists, with secure_delete. SQLite keeps its temporary files in the directory
 * `temporary`. */
MUST_USE enum err sqlite_file_open(struct sqlite_file *database, const char *path,
                                   const char *temporary, struct failure *failure);

/* Finalizes all statements, and rolls back an open transaction. */
void sqlite_file_close(struct sqlite_file *database);

/* Converts an SQLite result code to an `enum err`. If the result is an error, also stores a message
 * in `database->failure`. */
MUST_USE enum err sqlite_file_check(struct sqlite_file *database, int result);

MUST_USE enum err sqlite_file_run(struct sqlite_file *database, const char *sql);

/* The statement is valid until the database is closed. */
MUST_USE enum err sqlite_file_prepare(struct sqlite_file *database, const char *sql,
                                      sqlite3_stmt **statement);

/* Runs a statement that returns no rows, and resets it. */
MUST_USE enum err sqlite_file_execute(struct sqlite_file *database, sqlite3_stmt *statement);

/* Advances to the next row. After the last one, the statement is reset. */
MUST_USE enum err sqlite_file_next(struct sqlite_file *database, sqlite3_stmt *statement,
                                   bool *has_row);

/* Runs a query that returns one number. */
MUST_USE enum err sqlite_file_number(struct sqlite_file *database, const char *sql,
                                     uint64_t *number);

/* Returns text or a blob of the current row, borrowed until the statement advances. */
struct span sqlite_file_column(sqlite3_stmt *statement, int column);

#endif
