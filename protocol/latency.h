/* latency.h - a histogram of durations, which a process reports as counters in its status.
 *
 * A histogram NAME is reported as NAME.count, NAME.sum, and one counter NAME.le_BOUND per bucket,
 * which counts the durations of at most BOUND microseconds. One thread may call latency_add while
 * other threads call latency_pack. */
#ifndef PROTOCOL_LATENCY_H
#define PROTOCOL_LATENCY_H

#include "protocol/wire.h"

enum {
    LATENCY_BOUNDS = 15,
    LATENCY_COUNTERS = LATENCY_BOUNDS + 2,
    LATENCY_NAME_SIZE = 48, /* the buffer size for the name of a counter */
};

extern const uint32_t latency_bounds_us[LATENCY_BOUNDS]; /* ascending */

struct latency {
    uint64_t buckets[LATENCY_BOUNDS + 1]; /* the last bucket has no upper bound */
    uint64_t sum_us;
};

void latency_add(struct latency *latency, uint64_t duration_us);

/* Writes the name of a histogram counter into `text`, and returns `text`. A `position` below
 * LATENCY_BOUNDS is an index into latency_bounds_us; the next two positions are the count and the
 * sum. */
const char *latency_counter_name(const char *name, uint32_t position, char text[LATENCY_NAME_SIZE]);

/* Appends a msgpack map that holds the caller's `counters`, followed by the counters of the
 * histogram. There may be at most 64 counters in total, because wire_check rejects a larger map. */
void latency_pack(const struct latency *latency, const char *name,
                  const struct wire_counter *counters, uint32_t count, struct bytes *out);

#endif
