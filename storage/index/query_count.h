/* query_count.h - answers a WEIGH: how many changes match a filter, and how many bytes they have.
 *
 * The number comes from the indexes and is exact. Sizes are in no index: where few changes of a
 * segment match, each of them is read; else a sample of them stands for the others. A request is
 * bounded: the reply contains how far it came, and the next request continues there. */
#ifndef STORAGE_INDEX_QUERY_COUNT_H
#define STORAGE_INDEX_QUERY_COUNT_H

#include "storage/index/query.h"

struct message_weigh;
struct message_weighed;

/* Bounds of one request. */
enum {
    QUERY_COUNT_SEGMENTS_MAX = 16,
    QUERY_COUNT_ROWS_MAX = 512,      /* changes read */
    QUERY_COUNT_BYTES_MAX = 4 << 20, /* of these changes, and one change more */
    QUERY_COUNT_STEPS_MAX = 1 << 18, /* searches in lists of ids */
};

/* Fills the reply; an error is reported in weighed->error. `timer` may be NULL. */
void query_count_read(struct segment_set *segments, const struct message_weigh *request,
                      struct query_timer *timer, struct query_buffers *buffers,
                      struct message_weighed *weighed);

#endif
