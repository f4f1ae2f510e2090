/* filter_scan.h - finds the ids of changes that match a filter of tags and keys.
 *
 * It goes from segment to segment and combines the lists of ids that index_lookup_tag() gives for
 * each tag; no change is read. A scan is bounded: when it takes too long it stops and reports how
 * far it came. If the lists of a segment cannot be loaded in time, it reads the changes instead,
 * which is slower but can stop anywhere. */
#ifndef STORAGE_INDEX_FILTER_SCAN_H
#define STORAGE_INDEX_FILTER_SCAN_H

#include "protocol/log/filter.h"
#include "storage/index/change_reader.h"

enum {
    FILTER_SCAN_TERMS_MAX = 3 * TEXTS_MAX,
    FILTER_SCAN_SEGMENTS_MAX = 512,  /* read by one scan, unless segments_max is lower */
    FILTER_SCAN_STEPS_MAX = 1 << 21, /* searches in lists by one scan */
};

/* To open it, zero it and set `segments` and `filter`, and `key` if there is one. */
struct filter_scan {
    struct segment_set *segments;
    struct filter filter;
    struct key_filter key;
    bool includes_trimmed;         /* a search downwards continues into changes that are trimmed */
    struct segment_handle *handle; /* the segment whose lists are loaded; NULL: none */
    uint64_t first, next;          /* its change ids */
    struct index_lookup_ids lists[FILTER_SCAN_TERMS_MAX]; /* of `any`, then `all`, then `none` */
    uint32_t list_count;
    struct index_lookup_ids key_list;
    uint32_t low;              /* the lists are complete from this offset on */
    uint32_t segments_max;     /* 0: FILTER_SCAN_SEGMENTS_MAX */
    struct query_timer *timer; /* may be NULL */
    bool needs_lists;          /* the changes may be trimmed, so they cannot replace the lists */
    bool reads_changes;        /* of `handle`, whose lists were given up */
    struct change_reader reader;
    struct bytes records;
    uint32_t segments_read, steps;
    bool stopped; /* a bound was reached: ids beyond `reached` were not looked at */
    uint64_t reached;
};

void filter_scan_close(struct filter_scan *scan);

static inline bool filter_scan_matches_all(const struct filter_scan *scan)
{
    return filter_is_empty(&scan->filter) && !key_filter_is_set(scan->key);
}

/* Finds the first match above `id` and up to `upto`. *found is 0 if there is none, or if
 * scan->stopped is set. ERR_CORRUPT, ERR_IO. */
MUST_USE enum err filter_scan_next(struct filter_scan *scan, uint64_t id, uint64_t upto,
                                   uint64_t *found);
/* The same downwards: the last match below `id` and down to `downto`. */
MUST_USE enum err filter_scan_previous(struct filter_scan *scan, uint64_t id, uint64_t downto,
                                       uint64_t *found);

/* Finds out whether any change up to `upto` matches. No change may have been trimmed. *found is
 * also false if scan->stopped is set. ERR_CORRUPT, ERR_IO. */
MUST_USE enum err filter_scan_exists(struct filter_scan *scan, uint64_t upto, bool *found);

/* Appends all matches among from..upto, which are ids of one segment: rising, as offsets (uint32_t)
 * from its first id. If scan->stopped is set, ids beyond scan->reached were not looked at. */
MUST_USE enum err filter_scan_collect(struct filter_scan *scan, struct segment_handle *handle,
                                      uint64_t from, uint64_t upto, struct bytes *offsets);

/* Resets the bounds before another search. */
void filter_scan_reset(struct filter_scan *scan);

#endif
