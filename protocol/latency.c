#include "protocol/latency.h"

#include <assert.h>
#include <stdio.h>

enum { COUNTERS_MAX = 64 };

const uint32_t latency_bounds_us[LATENCY_BOUNDS] = {100,    250,    500,     1000,    2500,
                                                    5000,   10000,  25000,   50000,   100000,
                                                    250000, 500000, 1000000, 2500000, 5000000};

static uint64_t load(const uint64_t *counter)
{
    return __atomic_load_n(counter, __ATOMIC_RELAXED);
}

/* Only one thread updates a histogram, so a load followed by a store is enough, and no atomic
 * increment is needed. */
void latency_add(struct latency *latency, uint64_t duration_us)
{
    uint32_t at = 0;
    while (at < LATENCY_BOUNDS && duration_us > latency_bounds_us[at])
        at++;
    __atomic_store_n(&latency->buckets[at], load(&latency->buckets[at]) + 1, __ATOMIC_RELAXED);
    __atomic_store_n(&latency->sum_us, load(&latency->sum_us) + duration_us, __ATOMIC_RELAXED);
}

const char *latency_counter_name(const char *name, uint32_t position, char text[LATENCY_NAME_SIZE])
{
    if (position < LATENCY_BOUNDS)
        (void)snprintf(text, LATENCY_NAME_SIZE, "%s.le_%u", name, latency_bounds_us[position]);
    else
        (void)snprintf(text, LATENCY_NAME_SIZE, "%s.%s", name,
                       position == LATENCY_BOUNDS ? "count" : "sum");
    return text;
}

void latency_pack(const struct latency *latency, const char *name,
                  const struct wire_counter *counters, uint32_t count, struct bytes *out)
{
    char text[LATENCY_NAME_SIZE];
    uint64_t total = 0;
    assert(count + LATENCY_COUNTERS <= COUNTERS_MAX);
    wire_pack_map(out, count + LATENCY_COUNTERS);
    for (uint32_t i = 0; i < count; i++)
        wire_pack_counter(out, counters[i].name, counters[i].value);
    for (uint32_t at = 0; at <= LATENCY_BOUNDS; at++) {
        total += load(&latency->buckets[at]);
        wire_pack_counter(out, latency_counter_name(name, at, text), total);
    }
    wire_pack_counter(out, latency_counter_name(name, LATENCY_BOUNDS + 1, text),
                      load(&latency->sum_us));
}
