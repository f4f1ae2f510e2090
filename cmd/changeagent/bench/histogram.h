/* histogram.h - a histogram of latencies, for quantiles.
 *
 * Each power of two has 64 buckets, so a value is known to about 1.5 %. */
#ifndef CMD_CHANGEAGENT_BENCH_HISTOGRAM_H
#define CMD_CHANGEAGENT_BENCH_HISTOGRAM_H

#include <stdint.h>

enum { HISTOGRAM_STEPS = 64, HISTOGRAM_BUCKETS = 60 * HISTOGRAM_STEPS };

struct histogram {
    uint64_t count, max;
    uint64_t buckets[HISTOGRAM_BUCKETS];
};

void histogram_add(struct histogram *histogram, uint64_t value);

/* Returns the value that the share `quantile` (0 to 1) of all values does not exceed, rounded up to
 * the end of its bucket; 0 if there are no values. */
uint64_t histogram_quantile(const struct histogram *histogram, double quantile);

#endif
