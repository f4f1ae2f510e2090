/* key_prefetch.h - brings the pages that a flush will modify into the cache of the operating
 * system.
 *
 * SQLite reads one page at a time. If state.db is not cached, as after a reboot, a flush of
 * scattered keys would wait for the disk thousands of times in a row. Several threads that look up
 * the same keys first let the disk serve many reads at once. */
#ifndef STORAGE_STATE_KEY_PREFETCH_H
#define STORAGE_STATE_KEY_PREFETCH_H

#include "common/string_table.h"
#include "storage/state/state_keys.h"

/* Looks up a sample of `names`. Returns true if many of these lookups had to wait. */
bool key_prefetch_is_needed(struct state_keys *keys, const struct string_table *names);

/* Looks up all of `names` in the file of `store`, and returns when that is done. Errors are logged
 * but not returned, because the flush reads the same pages. */
void key_prefetch(const struct store *store, const struct string_table *names);

#endif
