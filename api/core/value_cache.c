#include "api/core/value_cache.h"

#include "protocol/log/change.h"
#include "protocol/wire.h"

enum {
    OVERHEAD_BYTES = 48, /* of the allocator and the table, for each value */
    /* A full cache takes only a small share of the rows. A key that is read often still gets in,
     * and reads of more keys than it can hold are not slowed down by useless copies. */
    FULL_TAKES_ONE_IN = 16,
};

struct cached_value {
    struct hash_link link;
    struct span row;
    uint8_t texts[]; /* the key, and then the row */
};

static size_t cost_of(const struct cached_value *value)
{
    return OVERHEAD_BYTES + sizeof *value + value->link.key.size + value->row.size;
}

static void drop(struct value_cache *cache, struct cached_value *value)
{
    cache->bytes -= cost_of(value);
    hash_table_remove(&cache->values, &value->link);
    bytes_free(value);
}

void value_cache_clear(struct value_cache *cache)
{
    while (cache->values.count > 0)
        drop(cache, hash_table_oldest(&cache->values));
}

void value_cache_add(struct value_cache *cache, struct span key, struct span row, uint64_t read_id,
                     uint64_t seen_id)
{
    uint64_t id, ts;
    struct span hash;
    struct change change;
    bool is_full = cache->bytes > VALUE_CACHE_BYTES_MAX - 2 * VALUE_CACHE_ROW_BYTES_MAX;
    if (is_full && ++cache->offers % FULL_TAKES_ONE_IN != 0)
        return;
    if (read_id < seen_id || row.size > VALUE_CACHE_ROW_BYTES_MAX ||
        change_row_decode(row, &id, &ts, &hash, &change) != ERR_NONE || id > seen_id ||
        hash_table_find(&cache->values, key) != NULL)
        return;
    struct cached_value *value = bytes_zeroed(1, sizeof *value + key.size + row.size);
    memcpy(value->texts, key.data, key.size);
    value->row = SPAN(memcpy(value->texts + key.size, row.data, row.size), row.size);
    hash_table_add(&cache->values, &value->link, SPAN(value->texts, key.size), value);
    for (cache->bytes += cost_of(value); cache->bytes > VALUE_CACHE_BYTES_MAX;)
        drop(cache, hash_table_oldest(&cache->values));
}

struct span value_cache_find(const struct value_cache *cache, struct span key)
{
    const struct cached_value *value = hash_table_find(&cache->values, key);
    return value != NULL ? value->row : (struct span){0};
}

void value_cache_remove(struct value_cache *cache, struct span keys)
{
    struct wire_value key;
    while (cache->values.count > 0 && wire_next(&keys, &key)) {
        struct cached_value *value = hash_table_find(&cache->values, key.bytes);
        if (value != NULL)
            drop(cache, value);
    }
}
