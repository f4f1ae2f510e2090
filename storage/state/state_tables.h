/* state_tables.h - the tables of apply_tables.h in state.db, one row each.
 *
 * The SQL table is created by the first write, from feature level 2 on: before, the file stays as
 * older versions know it. */
#ifndef STORAGE_STATE_STATE_TABLES_H
#define STORAGE_STATE_STATE_TABLES_H

#include "storage/apply/apply_tables.h"
#include "storage/file/store.h"

/* Writes one table, inside a transaction. Errors: store_step. */
MUST_USE enum err state_tables_write(struct store *store, const struct apply_tables *tables,
                                     enum apply_table table);

/* Replaces the content of `tables`, which is zeroed or in use, by all tables and the consumers of
 * state_consumers.h. Those that were never written are empty. ERR_CORRUPT: a row is damaged.
 * ERR_IO. */
MUST_USE enum err state_tables_read(struct store *store, struct apply_tables *tables);

/* Returns the same errors, without keeping the consumers in memory. */
MUST_USE enum err state_tables_check(struct store *store);

#endif
