/* schedule.h - PURE: when the next checkpoint of a scope is due, and when a failed one is tried
 * again.
 *
 * All times are log time (the cluster's clock, set by the leader), in nanoseconds since 1970. All
 * checkpointers of a scope therefore reach the same decision, regardless of their local clocks. */
#ifndef CHECKPOINTER_SCHEDULE_H
#define CHECKPOINTER_SCHEDULE_H

#include <stdbool.h>
#include <stdint.h>

struct schedule_settings {
    uint64_t every_s, hold_s;
};

/* The inputs to the decision for one scope (the set of changes that a checkpoint covers). */
struct schedule_scope {
    uint64_t now;
    uint64_t head;        /* id of the newest change of the log */
    uint64_t newest;      /* change id of the newest checkpoint; 0 if there is none */
    uint64_t listed;      /* when the newest checkpoint was added to the cluster's list */
    uint64_t renewed;     /* when this process last performed SCHEDULE_RENEW, or 0 if never */
    uint64_t other_until; /* deadline of another checkpointer's build; 0 if there is none */
    uint64_t retry_at;    /* earliest time to retry after a failure, or 0 */
};

enum schedule_action {
    SCHEDULE_WAIT,
    SCHEDULE_MAKE, /* create a checkpoint */
    /* Resend the record that published the newest checkpoint. This extends the time for which the
     * cluster retains the changes that follow the checkpoint. */
    SCHEDULE_RENEW,
};

/* Decides what to do now. Sets *wait_ms to the longest time to wait before calling again. */
enum schedule_action schedule_next(const struct schedule_settings *settings,
                                   const struct schedule_scope *scope, uint64_t *wait_ms);

/* Returns the delay after `failures` consecutive failures: 10 s, doubling up to every_s. */
uint64_t schedule_retry_ms(const struct schedule_settings *settings, uint32_t failures);

/* Returns the polling interval: 10 s, or every_s if that is shorter. */
uint64_t schedule_look_ms(const struct schedule_settings *settings);

/* Returns how many seconds the cluster must retain the changes that follow a checkpoint: `every_s`
 * (the time until the next checkpoint is due) plus the configured `hold_s`. */
uint64_t schedule_hold_s(const struct schedule_settings *settings);

#endif
