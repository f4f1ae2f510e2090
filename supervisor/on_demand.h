/* on_demand.h - PURE: decides when to start a process that a node needs only some of the time.
 *
 * The process is started when it is wanted, and restarted 0.1 s after it dies. If it keeps dying
 * within its first second, the delay doubles up to 5 s. Its failures never stop the node. */
#ifndef SUPERVISOR_ON_DEMAND_H
#define SUPERVISOR_ON_DEMAND_H

#include <stdbool.h>
#include <stdint.h>

struct on_demand {
    bool wanted, running;
    uint64_t started_ms, due_ms, delay_ms;
};

/* Returns true if the caller must start the process now. */
static inline bool on_demand_start(struct on_demand *process, uint64_t now_ms)
{
    if (!process->wanted || process->running || now_ms < process->due_ms)
        return false;
    process->running = true;
    process->started_ms = now_ms;
    return true;
}

static inline void on_demand_died(struct on_demand *process, uint64_t now_ms)
{
    enum { FIRST_MS = 100, MOST_MS = 5000, STABLE_MS = 1000 };
    bool was_stable = now_ms >= process->started_ms + STABLE_MS;
    process->delay_ms = was_stable || process->delay_ms == 0 ? FIRST_MS : 2 * process->delay_ms;
    if (process->delay_ms > MOST_MS)
        process->delay_ms = MOST_MS;
    if (!process->wanted) /* the process was asked to exit, so its next start is not delayed */
        process->delay_ms = 0;
    process->running = false;
    process->due_ms = now_ms + process->delay_ms;
}

#endif
