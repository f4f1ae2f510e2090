/* delivery.h - measures the time from the acknowledgement of a write, and from its start, until
 * each watcher has it. */
#ifndef TESTS_BENCH_RIVALS_DELIVERY_H
#define TESTS_BENCH_RIVALS_DELIVERY_H

#include "cmd/changeagent/bench/histogram.h"

#include <stdbool.h>

enum { DELIVERY_WRITES_MAX = 1 << 16 };

struct delivery {
    uint64_t started_us[DELIVERY_WRITES_MAX], acked_us[DELIVERY_WRITES_MAX];
    uint64_t started, acked;
    uint64_t first_measured; /* the number of a write */
    struct histogram *times;
    struct histogram from_start;
};

void delivery_start_write(struct delivery *delivery, uint64_t now_us);
void delivery_add_write(struct delivery *delivery, uint64_t now_us);

/* A watcher that had *seen writes now has `count`. One that precedes the acknowledgement took 0. */
void delivery_add_event(struct delivery *delivery, uint64_t *seen, uint64_t count, uint64_t now_us);

#endif
