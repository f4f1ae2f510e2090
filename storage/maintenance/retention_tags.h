/* retention_tags.h - the first change that the retention rules of tags keep.
 *
 * It is found by the tag lists of the indexes. The results are cached, because the leader asks
 * every second. What the rules mean for the cut is decided in retention.h. */
#ifndef STORAGE_MAINTENANCE_RETENTION_TAGS_H
#define STORAGE_MAINTENANCE_RETENTION_TAGS_H

#include "protocol/tables/rules.h"
#include "storage/index/segment_set.h"
#include "storage/maintenance/retention_age.h"

/* The cached result of one rule. While log time moves forward, the first kept change stays the same
 * until it is too old itself, and searched changes without the tag need not be searched again. */
struct retention_tag {
    uint64_t first_kept; /* id; 0: none was found */
    uint64_t searched;   /* if none was found: there is none up to this id */
};

/* Zeroed: nothing is cached. */
struct retention_tags {
    struct rules rules;        /* that the results are for */
    struct retention_time now; /* of the last request */
    uint32_t segments_max;     /* that one search may read; 0: the limit of filter_scan.h */
    struct retention_tag of[RULES_MAX];
};

/* Returns the first change that any rule keeps now; 0: none. A search is bounded; what it did not
 * reach counts as kept. `now` may be earlier than before, because the clocks of leaders differ:
 * then the cache is cleared. ERR_CORRUPT, ERR_IO. */
MUST_USE enum err retention_tags_find(struct retention_tags *cache, struct segment_set *segments,
                                      const struct rules *rules, const struct retention_time *now,
                                      uint64_t *id);

#endif
