/* outcome_times.h - PURE: a queue of the log index and the log time of each outcome (the recorded
 * result of a request).
 *
 * Both numbers rise from row to row, so a row is stored as its two differences from the previous
 * row. That takes two to six bytes instead of sixteen, for up to two million rows. The oldest row
 * is available immediately; finding another row may require decoding part of the block of rows that
 * contains it. */
#ifndef STORAGE_APPLY_OUTCOME_TIMES_H
#define STORAGE_APPLY_OUTCOME_TIMES_H

#include "common/bytes.h"

struct outcome_time {
    uint64_t index, ts;
};

struct outcome_times_block {
    struct outcome_time first;
    struct bytes differences; /* for each later row, its difference from the previous row */
};

/* A zeroed queue is empty. Rows are numbered from 0, in the order in which they were added. */
struct outcome_times {
    uint64_t first, end; /* the queue contains the rows first..end - 1 */
    struct outcome_time oldest, newest;
    size_t next_offset;                 /* the offset of the second oldest row in `differences` */
    struct outcome_times_block *blocks; /* a ring */
    size_t block_count;                 /* a power of two */
    /* A cache of the newest rows, indexed by row number. These rows are needed when a put must be
     * ordered after an earlier put, because the earlier put's outcome is then looked up. */
    struct outcome_time recent[64];
};

void outcome_times_close(struct outcome_times *times);

void outcome_times_add(struct outcome_times *times, struct outcome_time time);

/* Removes the oldest row. The queue must not be empty. */
void outcome_times_drop(struct outcome_times *times);

/* `row` must be in the queue. */
struct outcome_time outcome_times_at(const struct outcome_times *times, uint64_t row);

#endif
