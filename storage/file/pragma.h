/* pragma.h - the pragmas of an SQLite connection (S2 in docs/internals/guarantees.md). Each is set
 * and then read back, because SQLite silently ignores a pragma that it does not know or cannot
 * apply.
 *
 * The functions return the errors of store_error.h, or ERR_IO if a pragma had no effect. */
#ifndef STORAGE_FILE_PRAGMA_H
#define STORAGE_FILE_PRAGMA_H

#include "storage/file/schema.h"

/* These functions set the pragmas for all connections, for the writer, and for readers,
 * respectively. */
MUST_USE enum err pragma_set_common(sqlite3 *db);
MUST_USE enum err pragma_set_writer(sqlite3 *db, const struct schema *schema);
MUST_USE enum err pragma_set_reader(sqlite3 *db, int64_t cache_kib);

MUST_USE enum err pragma_set_cache(sqlite3 *db, int64_t cache_kib);
MUST_USE enum err pragma_set_spill(sqlite3 *db, bool spills);

/* Sets exclusive locking. No other connection may then open the file, and the WAL index is kept in
 * memory instead of in a -shm file. */
MUST_USE enum err pragma_set_exclusive(sqlite3 *db);

MUST_USE enum err pragma_page_size(sqlite3 *db, uint32_t *page_size);

/* Runs one pragma, and copies its result to `value` as text. */
MUST_USE enum err pragma_query(sqlite3 *db, const char *sql, char *value, size_t capacity);

#endif
