/* key_filter.h - PURE: selects changes by their key. Tags are selected by filter.h. */
#ifndef PROTOCOL_LOG_KEY_FILTER_H
#define PROTOCOL_LOG_KEY_FILTER_H

#include "common/bytes.h"

/* A zeroed filter matches every change. An empty prefix matches every change that has a key. */
struct key_filter {
    struct span text; /* borrowed */
    bool is_prefix;
};

static inline bool key_filter_is_set(struct key_filter filter)
{
    return filter.text.size > 0 || filter.is_prefix;
}

static inline bool key_filter_matches(struct key_filter filter, struct span key)
{
    if (filter.is_prefix)
        return key.size > 0 && span_starts_with(key, filter.text);
    return filter.text.size == 0 || span_equal(key, filter.text);
}

#endif
