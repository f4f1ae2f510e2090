/* outcome_times.h - PURE: a queue of the log index and the log time of each outcome.
 *
 * Both numbers rise from row to row, so a row is stored as two differences. That takes two to six
 * bytes instead of sixteen, for up to two million rows. The oldest row is available immediately;
 * finding another one decodes part of its block. */
#ifndef STORAGE_APPLY_OUTCOME_TIMES_H
#define STORAGE_APPLY_OUTCOME_TIMES_H

#include "common/bytes.h"

struct outcome_time {
    uint64_t index, ts;
};

struct outcome_times_block {
    struct outcome_time first;
    struct bytes differences; /* of each later row from the one before it */
};

/* Zeroed is empty. Rows are numbered from 0, in the order in which they were added. */
struct outcome_times {
    uint64_t first, end; /* rows first..end - 1 are here */
    struct outcome_time oldest, newest;
    size_t next_offset;                 /* of the row after the oldest one, in its block */
    struct outcome_times_block *blocks; /* a ring */
    size_t block_count;                 /* a power of two */
    struct outcome_time recent[64];     /* by row; an ordered put asks for the one before it */
};

void outcome_times_close(struct outcome_times *times);

void outcome_times_add(struct outcome_times *times, struct outcome_time time);

/* Removes the oldest row. The queue must not be empty. */
void outcome_times_drop(struct outcome_times *times);

/* `row` must be in the queue. */
struct outcome_time outcome_times_at(const struct outcome_times *times, uint64_t row);

#endif
