/* expiries.h - finds the keys that are due to expire, for the leader.
 *
 * Every node keeps a table of the keys that have a TTL, ordered by expiry time (key_tables.h), so
 * any node can take over as leader. The expiry rules are in storage/apply/expiry.h. */
#ifndef STORAGE_KEYS_EXPIRIES_H
#define STORAGE_KEYS_EXPIRIES_H

#include "storage/apply/expiry.h"
#include "storage/keys/collection.h"
#include "storage/state/state.h"

/* Adds deletions to `batch` for a limited number of expired keys: those that have been due longest,
 * and, if more are due, some of those written last. Sets *again_ms to the delay after
 * which the caller should call again, or to 0 if its regular polling interval is enough. Returns
 * ERR_CORRUPT or ERR_IO. */
MUST_USE enum err expiries_find(const struct collection *collection, struct state *state,
                                const struct expiry_clocks *clocks, struct expiry_batch *batch,
                                uint64_t *again_ms);

#endif
