/* changed_keys.h - finds in the log the keys that have changed between two points, if they are few.
 */
#ifndef DELIVERY_DIFF_CHANGED_KEYS_H
#define DELIVERY_DIFF_CHANGED_KEYS_H

#include "client/changeagent.h"
#include "common/string_table.h"

/* Above this, reading each key costs more round trips than a scan of most prefixes. */
enum { CHANGED_KEYS_MAX = 256 };

struct changed_keys {
    struct string_table table;
    uint32_t order[CHANGED_KEYS_MAX];
};

/* Finds those under `prefix` that sort after `after`. Both points need an id and a history. Returns
 * false if the changes are too many, or cannot be read. */
bool changed_keys_find(struct changed_keys *keys, struct ca *ca, const char *prefix,
                       struct span after, const struct ca_point *one, const struct ca_point *other);

/* Returns the key at this position in the order of the keys. */
static inline struct span changed_keys_at(const struct changed_keys *keys, uint32_t position)
{
    return string_table_text(&keys->table, keys->order[position]);
}

#endif
