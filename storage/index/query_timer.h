/* query_timer.h - the time limit of one query.
 *
 * The state thread runs one query at a time, so every loop whose length depends on the data asks
 * the timer whether to stop. A query that stops reports how far it got. Each function that checks a
 * timer accepts NULL, which means that there is no limit. */
#ifndef STORAGE_INDEX_QUERY_TIMER_H
#define STORAGE_INDEX_QUERY_TIMER_H

#include <stdbool.h>
#include <stdint.h>

struct query_timer {
    uint64_t (*now_us)(void);
    uint64_t limit_us, due_us;
    bool is_reading; /* query_timer_is_late() has been called since the timer was started */
};

void query_timer_start(struct query_timer *timer, uint64_t (*now_us)(void), uint64_t limit_us);

/* Returns true if the query must stop and return its partial result. The first call moves the
 * deadline so that at least half of the limit remains. A query thus makes progress even if loading
 * the lists of matching change ids from the indexes took all the time. */
bool query_timer_is_late(struct query_timer *timer);

/* Returns true if the limit has passed. For use after the query. */
bool query_timer_has_expired(const struct query_timer *timer);

/* Returns true if the query must stop loading lists of ids. Stopping wastes the work done so far,
 * so a grace period is added to the deadline. */
bool query_timer_stops_lists(const struct query_timer *timer);

#endif
