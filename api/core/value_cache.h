/* value_cache.h - PURE: the rows of the keys that linearizable gets have read recently.
 *
 * Each row is the current one in the state that the api has seen, so the owner must remove a key as
 * soon as it learns of its change. When the cache is full, the oldest rows give way. */
#ifndef API_CORE_VALUE_CACHE_H
#define API_CORE_VALUE_CACHE_H

#include "common/hash_table.h"

enum { VALUE_CACHE_BYTES_MAX = 16 << 20, VALUE_CACHE_ROW_BYTES_MAX = 16 << 10 };

/* A zeroed cache is empty. */
struct value_cache {
    struct hash_table values;
    size_t bytes;
    uint32_t offers; /* of rows, while it was full */
};

void value_cache_clear(struct value_cache *cache);

/* Copies a row that storage has found to be current at the change `read_id`. The api has seen the
 * changes up to `seen_id`. Does nothing unless the row is certain to be current at that point. */
void value_cache_add(struct value_cache *cache, struct span key, struct span row, uint64_t read_id,
                     uint64_t seen_id);

/* Returns the row, which is borrowed until the cache changes, or an empty span. */
struct span value_cache_find(const struct value_cache *cache, struct span key);

/* `keys` are concatenated msgpack strings. */
void value_cache_remove(struct value_cache *cache, struct span keys);

#endif
