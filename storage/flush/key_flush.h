/* key_flush.h - writes the collection of a flush, and keeps the tables of key_tables.h in step with
 * it. */
#ifndef STORAGE_FLUSH_KEY_FLUSH_H
#define STORAGE_FLUSH_KEY_FLUSH_H

#include "storage/keys/past_values.h"

/* The limit on the replaced values that one flush keeps. A flush can replace thousands of large
 * values, and SQLite holds what it writes in memory. Small values get an additional quarter of this
 * limit, so that large values do not crowd them out. */
enum { KEY_FLUSH_KEPT_BYTES_MAX = 64 << 20 };

/* Writes the collection and updates the key tables. Requires feature level 4 or above, and an open
 * transaction. The errors are those of store_step(), and ERR_CORRUPT. */
MUST_USE enum err key_flush(const struct collection *collection, const struct past_base *base,
                            struct state *state);

#endif
