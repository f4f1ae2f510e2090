/* rollout.h - PURE: decides from the states of consumers how far a rollout has come.
 *
 * Whether a single consumer has a change is decided by the node that lists it. */
#ifndef DELIVERY_ROLLOUT_ROLLOUT_H
#define DELIVERY_ROLLOUT_ROLLOUT_H

#include "common/bytes.h"

#include <stdbool.h>
#include <stdint.h>

enum rollout_state { ROLLOUT_HAS, ROLLOUT_BEHIND, ROLLOUT_FAILED, ROLLOUT_STATES };

enum rollout_result {
    /* All consumers have the change, and there are at least `expected` consumers. */
    ROLLOUT_COMPLETE,
    ROLLOUT_INCOMPLETE,   /* some consumers are behind, or there are fewer than expected */
    ROLLOUT_HAS_FAILURES, /* a consumer failed, or all have the change and are unhealthy */
    ROLLOUT_NO_CONSUMERS,
};

/* Set the first two members, and zero the rest. */
struct rollout {
    uint64_t expected; /* the minimum number of consumers */
    /* Ignore consumers that have not reported within this time. 0 turns the limit off. */
    uint64_t seen_within_s;
    uint64_t counts[ROLLOUT_STATES], ignored;
    uint64_t unhealthy; /* number of consumers that have the change and are unhealthy */
    /* If several name patterns were given, the first pattern that matches no consumer. Empty if
     * there is no such pattern. */
    struct span unmatched;
};

/* Counts a consumer whose last report was at the log time `acked_ns`. Returns false if the consumer
 * is ignored because its report is older than `seen_within_s`. */
bool rollout_add(struct rollout *rollout, enum rollout_state state, uint64_t acked_ns,
                 uint64_t now_ns);

/* Returns true if `seen_within_s` must be checked against heartbeats instead of reports. An idle
 * watcher reports only once an hour, so a short limit on the age of reports would exclude live
 * watchers. */
bool rollout_needs_heartbeats(const struct rollout *rollout);

/* Returns the number of consumers, without those that are ignored. */
uint64_t rollout_total(const struct rollout *rollout);
enum rollout_result rollout_result(const struct rollout *rollout);

/* Returns true if the rollout may still complete, so that a waiting caller should poll again. If no
 * consumer matches, the rollout is pending only if `expected` is set, so that a mistyped pattern
 * fails immediately. */
bool rollout_is_pending(const struct rollout *rollout);

/* Returns how long a waiting caller pauses before it asks again, after it has read `rows` consumers
 * in `read_ms`. */
uint64_t rollout_pause_ms(uint64_t waited_ms, uint64_t rows, uint64_t read_ms);

/* These functions return the names used in JSON output, such as "behind" and "no_consumers". */
const char *rollout_state_name(enum rollout_state state);
const char *rollout_result_name(enum rollout_result result);

#endif
