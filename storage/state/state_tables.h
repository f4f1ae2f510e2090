/* state_tables.h - stores each replicated table of apply_tables.h as one row in state.db.
 *
 * The SQL table is created by the first write, from feature level 2 on. Until then, the file keeps
 * the schema of older versions. */
#ifndef STORAGE_STATE_STATE_TABLES_H
#define STORAGE_STATE_STATE_TABLES_H

#include "storage/apply/apply_tables.h"
#include "storage/file/store.h"

/* Writes one table, inside a transaction. Returns the errors of store_step(). */
MUST_USE enum err state_tables_write(struct store *store, const struct apply_tables *tables,
                                     enum apply_table table);

/* Loads all tables, and the consumers of state_consumers.h, into `tables`. The struct must be
 * zeroed or already loaded; any previous content is replaced. Tables that were never written are
 * empty. Returns ERR_CORRUPT if a row is corrupt, or ERR_IO. */
MUST_USE enum err state_tables_read(struct store *store, struct apply_tables *tables);

/* Verifies the stored tables without keeping the consumers in memory. Returns the errors of
 * state_tables_read(). */
MUST_USE enum err state_tables_check(struct store *store);

#endif
