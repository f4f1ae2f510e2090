/* internal_keys.h - PURE: recognizes the keys that changeagent writes for its own use. */
#ifndef DELIVERY_FORMAT_INTERNAL_KEYS_H
#define DELIVERY_FORMAT_INTERNAL_KEYS_H

#include "common/text.h"
#include "delivery/format/release_plan.h"
#include "protocol/tables/table_sources.h"

#define ENROLL_ROOT ".enroll/"

static inline bool internal_keys_has(struct span key)
{
    return span_starts_with(key, SPAN_TEXT(ENROLL_ROOT)) ||
           span_starts_with(key, SPAN_TEXT(RELEASE_ROOT)) ||
           span_starts_with(key, SPAN_TEXT(TABLE_SOURCE_PREFIX));
}

/* Returns true if the watcher of `prefix`, which may be NULL, is a signer (`authority serve`). */
static inline bool internal_keys_is_signer(const char *prefix)
{
    return prefix != NULL && string_starts_with(prefix, ENROLL_ROOT);
}

#endif
