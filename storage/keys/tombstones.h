/* tombstones.h - keeps the rows of deleted keys in a table of their own.
 *
 * A prefix can have far more deleted keys than live ones, and most scans do not need the deleted
 * keys. From feature level SETTINGS_LEVEL_TOMBSTONES on, each flush therefore moves their rows from
 * `keys` to `tombstones`, oldest first. The two tables have the same columns. In `tombstones`, the
 * rowid is the change id of the deletion. A key is in at most one of the two tables. state_keys.h
 * reads both, and deleted_keys.h decides when tombstones are removed. */
#ifndef STORAGE_KEYS_TOMBSTONES_H
#define STORAGE_KEYS_TOMBSTONES_H

#include "storage/keys/collection.h"
#include "storage/state/state.h"

/* Drops the tombstones of the keys that a flush has just written, and moves the flush's deletions
 * to `tombstones`, along with some deletions left over from an earlier feature level. Runs in the
 * transaction of the flush. The errors are those of store_step(), and ERR_CORRUPT. */
MUST_USE enum err tombstones_update(struct state *state, const struct collection *written);

/* Removes the tombstones whose change id is at most `id`, inside a transaction. The errors are
 * those of tombstones_update(). */
MUST_USE enum err tombstones_remove(struct store *store, uint64_t id);

#endif
