/* histogram.c - a value's bucket is its highest set bit and the six bits after it. */
#include "cmd/changeagent/bench/histogram.h"

static uint32_t bucket_of(uint64_t value)
{
    if (value < HISTOGRAM_STEPS)
        return (uint32_t)value;
    uint32_t shift = 57 - (uint32_t)__builtin_clzll(value); /* value >> shift is in 64..127 */
    return (shift + 1) * HISTOGRAM_STEPS + ((value >> shift) & (HISTOGRAM_STEPS - 1));
}

/* The largest value that belongs to the bucket. */
static uint64_t bucket_max(uint32_t bucket)
{
    if (bucket < HISTOGRAM_STEPS)
        return bucket;
    uint32_t shift = bucket / HISTOGRAM_STEPS - 1;
    uint64_t low = (uint64_t)(HISTOGRAM_STEPS + bucket % HISTOGRAM_STEPS) << shift;
    return low + ((uint64_t)1 << shift) - 1;
}

void histogram_add(struct histogram *histogram, uint64_t value)
{
    histogram->buckets[bucket_of(value)]++;
    histogram->count++;
    if (value > histogram->max)
        histogram->max = value;
}

uint64_t histogram_quantile(const struct histogram *histogram, double quantile)
{
    uint64_t rank = (uint64_t)(quantile * (double)histogram->count), sum = 0;
    if ((double)rank < quantile * (double)histogram->count || rank == 0)
        rank++;
    for (uint32_t bucket = 0; bucket < HISTOGRAM_BUCKETS; bucket++) {
        sum += histogram->buckets[bucket];
        if (sum >= rank)
            return bucket_max(bucket) < histogram->max ? bucket_max(bucket) : histogram->max;
    }
    return histogram->max;
}
