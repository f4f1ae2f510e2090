/* state_consumers.h - the named consumers in state.db from feature level 5 on, one row each.
 *
 * The row with the empty name holds a checksum over all other rows, so that a missing row is
 * detected as well as a corrupt row. The SQL table is created by the first write: until then, the
 * file keeps the schema of older versions. */
#ifndef STORAGE_STATE_STATE_CONSUMERS_H
#define STORAGE_STATE_STATE_CONSUMERS_H

#include "protocol/tables/consumer_set.h"
#include "storage/file/store.h"

/* Writes updates, inside a transaction. `checksum` is the checksum of the whole consumer set after
 * the last update. Returns the errors of store_step(). */
MUST_USE enum err state_consumers_write(struct store *store, struct span updates,
                                        uint64_t checksum);

/* Reads all rows into an empty set, or only checks them if `set` is NULL. Returns ERR_CORRUPT if a
 * row is corrupt or missing, or ERR_IO. */
MUST_USE enum err state_consumers_read(struct store *store, struct consumer_set *set);

#endif
