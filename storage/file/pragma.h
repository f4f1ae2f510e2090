/* pragma.h - the pragmas of a connection (S2). Each is set and then read back, because SQLite says
 * nothing where it does not know or obey one.
 *
 * Errors are those of store_error.h; ERR_IO: a pragma has no effect. */
#ifndef STORAGE_FILE_PRAGMA_H
#define STORAGE_FILE_PRAGMA_H

#include "storage/file/schema.h"

/* For every connection, for the one that writes, for those that read. */
MUST_USE enum err pragma_set_common(sqlite3 *db);
MUST_USE enum err pragma_set_writer(sqlite3 *db, const struct schema *schema);
MUST_USE enum err pragma_set_reader(sqlite3 *db, int64_t cache_kib);

MUST_USE enum err pragma_set_cache(sqlite3 *db, int64_t cache_kib);
MUST_USE enum err pragma_set_spill(sqlite3 *db, bool spills);

/* No other connection may open the file: the index of its WAL is in memory, not in a -shm. */
MUST_USE enum err pragma_set_exclusive(sqlite3 *db);

MUST_USE enum err pragma_page_size(sqlite3 *db, uint32_t *page_size);

/* Runs one pragma; `value` becomes its result as text. */
MUST_USE enum err pragma_query(sqlite3 *db, const char *sql, char *value, size_t capacity);

#endif
