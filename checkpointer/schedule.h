/* schedule.h - PURE: when the next checkpoint of a scope is due, and when a failed one is tried
 * again.
 *
 * All times are log time, in nanoseconds since 1970, so all checkpointers of a scope come to the
 * same result, whatever their own clocks say. */
#ifndef CHECKPOINTER_SCHEDULE_H
#define CHECKPOINTER_SCHEDULE_H

#include <stdbool.h>
#include <stdint.h>

struct schedule_settings {
    uint64_t every_s, hold_s;
};

/* What is known of a scope. */
struct schedule_scope {
    uint64_t now;
    uint64_t head;        /* id of the newest change of the log */
    uint64_t newest;      /* change id of the newest checkpoint; 0 if there is none */
    uint64_t listed;      /* when the newest checkpoint was listed */
    uint64_t renewed;     /* when this program last resent that checkpoint's end record, or 0 */
    uint64_t other_until; /* deadline of another checkpointer's build; 0 if there is none */
    uint64_t retry_at;    /* earliest time to retry after a failure, or 0 */
};

enum schedule_action {
    SCHEDULE_WAIT,
    SCHEDULE_MAKE, /* create a checkpoint */
    /* Resend the newest checkpoint's end record, which extends the retention of the log after
     * it. */
    SCHEDULE_RENEW,
};

/* Decides what to do now. Sets *wait_ms to the longest time to wait before calling again. */
enum schedule_action schedule_next(const struct schedule_settings *settings,
                                   const struct schedule_scope *scope, uint64_t *wait_ms);

/* Returns the delay after `failures` consecutive failures: 10 s, doubling up to every_s. */
uint64_t schedule_retry_ms(const struct schedule_settings *settings, uint32_t failures);

/* Returns the polling interval: 10 s, or every_s if that is shorter. */
uint64_t schedule_look_ms(const struct schedule_settings *settings);

/* Returns how many seconds the cluster must retain the log after a checkpoint: `every_s`, until the
 * next checkpoint is due, plus the configured `hold_s`. */
uint64_t schedule_hold_s(const struct schedule_settings *settings);

#endif
