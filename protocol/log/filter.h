/* filter.h - PURE: selects changes by their tags.
 *
 * A term is a tag, or a path and a star, which matches all tags that begin with the path. A change
 * matches if it has any term of `any` (or `any` is empty), all of `all` and none of `none`. Indexes
 * are searched in storage/index/filter_scan.h. */
#ifndef PROTOCOL_LOG_FILTER_H
#define PROTOCOL_LOG_FILTER_H

#include "common/err.h"
#include "protocol/message_limits.h"

enum { FILTER_TAG_MAX = 256 };

/* The lists are lent. */
struct filter {
    const struct texts *any, *all, *none;
};

/* True if all changes match. */
bool filter_is_empty(const struct filter *filter);

/* ERR_BAD_REQUEST: a term that no tag can match; `detail` gets a constant sentence. */
MUST_USE enum err filter_check(const struct filter *filter, const char **detail);

/* True if the term ends with a star. `prefix` is then the path with its slash. */
bool filter_is_prefix(struct span term, struct span *prefix);

bool filter_term_matches(struct span term, struct span tag);
bool filter_matches(const struct filter *filter, const struct texts *tags);

/* For a change that is matched against many filters: once its tags are sorted, each term takes a
 * binary search instead of a comparison with every tag. */
void filter_sort_tags(struct span *tags, uint32_t count);
bool filter_matches_sorted(const struct filter *filter, const struct texts *tags);

#endif
