/* key_flush.h - writes the newest buffered change of each key to state.db, and updates the tables
 * of expiries, deletions and replaced values (key_tables.h) to match. */
#ifndef STORAGE_FLUSH_KEY_FLUSH_H
#define STORAGE_FLUSH_KEY_FLUSH_H

#include "storage/keys/past_values.h"

/* The limit on the bytes of overwritten values that one flush saves for reads of past states
 * (past_values.h). A flush can replace thousands of large values, and SQLite holds what it writes
 * in memory. Small values get an additional quarter of this limit, so that large values do not
 * crowd them out. */
enum { KEY_FLUSH_KEPT_BYTES_MAX = 64 << 20 };

/* Writes the buffered changes in `collection`, and updates the key tables. Requires feature level 4
 * or above, and an open transaction. The errors are those of store_step(), and ERR_CORRUPT. */
MUST_USE enum err key_flush(const struct collection *collection, const struct past_base *base,
                            struct state *state);

#endif
