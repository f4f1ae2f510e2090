#include "storage/index/query_timer.h"

#include <stddef.h>

enum { LISTS_GRACE_US = 1000 };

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
    return timer != NULL && timer->now_us() >= timer->due_us + LISTS_GRACE_US;
}
