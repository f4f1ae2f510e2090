#include "storage/index/query_timer.h"

#include "common/cpu_budget.h"

#include <stddef.h>

/* The grace periods for loading lists of matching change ids from an index. A long query runs in
 * time slices, and each slice gets the longer grace period, for two reasons. First, the time limit
 * of a slice exists only to let other queries run. Second, without the lists, the query would have
 * to read every change of the segment. */
enum { LISTS_GRACE_US = 1000, SLICE_LISTS_GRACE_US = 12000 };

void query_timer_start(struct query_timer *timer, uint64_t (*now_us)(void), uint64_t limit_us)
{
    *timer =
        (struct query_timer){.now_us = now_us, .limit_us = limit_us, .due_us = now_us() + limit_us};
}

bool query_timer_is_late(struct query_timer *timer)
{
    if (timer == NULL)
        return false;
    uint64_t now_us = timer->now_us();
    if (!timer->is_reading && timer->due_us < now_us + timer->limit_us / 2)
        timer->due_us = now_us + timer->limit_us / 2;
    timer->is_reading = true;
    return now_us >= timer->due_us;
}

bool query_timer_has_expired(const struct query_timer *timer)
{
    return timer != NULL && timer->now_us() >= timer->due_us;
}

bool query_timer_stops_lists(const struct query_timer *timer)
{
    if (timer == NULL)
        return false;
    bool is_short = timer->limit_us <= CPU_SHORT_QUERY_US;
    return timer->now_us() >= timer->due_us + (is_short ? LISTS_GRACE_US : SLICE_LISTS_GRACE_US);
}
