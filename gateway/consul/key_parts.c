#include "gateway/consul/key_parts.h"

#include <stdlib.h>

static int compare(const void *one, const void *other)
{
    return span_compare(*(const struct span *)one, *(const struct span *)other);
}

void key_parts_find(const struct rights *rights, struct span prefix, struct texts *parts)
{
    parts->count = 0;
    if (rights_read_keys(rights, prefix)) {
        parts->at[parts->count++] = prefix;
        return;
    }
    struct texts own = rights->read_keys.list;
    qsort(own.at, own.count, sizeof *own.at, compare);
    for (uint32_t i = 0; i < own.count; i++) {
        bool is_nested =
            parts->count > 0 && span_starts_with(own.at[i], parts->at[parts->count - 1]);
        if (span_starts_with(own.at[i], prefix) && !is_nested)
            parts->at[parts->count++] = own.at[i];
    }
}
