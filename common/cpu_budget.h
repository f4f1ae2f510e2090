/* cpu_budget.h - PURE: accounting for the CPU time that one client takes from a shared thread.
 *
 * A client delays other clients in two ways: by keeping the thread busy, and by stalls, which are
 * long pieces of work that cannot be interrupted. struct cpu_share limits the client's percentage
 * of the thread's time (its share), and struct cpu_stalls limits its stalls. Both budgets apply
 * only while another client is active, so a client that is alone runs at full speed. Initialize
 * each struct to zero. */
#ifndef COMMON_CPU_BUDGET_H
#define COMMON_CPU_BUDGET_H

#include <stdbool.h>
#include <stdint.h>

enum {
    CPU_UNLIMITED_PERCENT = 100, /* a share this large or larger is not limited */
    CPU_ACTIVE_MS = 2000,        /* a client counts as active for this long after a request */
    CPU_SHORT_QUERY_US = 2000,   /* query time limit once the stall budget is used up */
    CPU_LONG_QUERY_US = 250000,  /* query time limit while stall budget remains */
    CPU_STALL_MIN_US = 1500,     /* the minimum duration for a query to count as a stall */
    /* Puts up to this size are cheap to reject, so rejecting them does not count as a stall. */
    CPU_LARGE_PUT_BYTES = 65536,
};

/* The last two clients that were active. A client is identified by an arbitrary number, such as a
 * pointer. */
struct cpu_activity {
    uintptr_t client;
    uint64_t until_ms, other_until_ms;
};

void cpu_activity_note(struct cpu_activity *activity, uintptr_t client, uint64_t now_ms);
bool cpu_activity_has_other(const struct cpu_activity *activity, uintptr_t client, uint64_t now_ms);

/* Limits a client to a percentage of the thread's time. After each piece of work, the client has to
 * pause until its average usage is back within that percentage. */
struct cpu_share {
    uint64_t paid_us;
};

/* Charges work that has just ended to the client. `percent` is the client's share of the thread,
 * and must be above 0. */
void cpu_share_charge(struct cpu_share *share, uint64_t cost_us, uint64_t percent, uint64_t now_us);

/* Like cpu_share_charge, for work that was rejected because the client is over a limit. The cost is
 * multiplied, so that a client that keeps retrying gets only a small part of its share. */
void cpu_share_charge_rejected(struct cpu_share *share, uint64_t cost_us, uint64_t percent,
                               uint64_t now_us);
uint64_t cpu_share_wait_us(const struct cpu_share *share, uint64_t now_us);

/* The budget for a client's stalls. Stalls may take 1/800 of the elapsed time, so that they do not
 * affect the 99th percentile of other clients' latency. The first 5 ms of stalls cause no wait, and
 * a client never waits longer than 30 s for its budget to recover. */
struct cpu_stalls {
    uint64_t paid_ms;
    /* Until this time, a client that is over budget is kept over budget as long as it has queries
     * waiting. */
    uint64_t held_until_ms;
};

void cpu_stalls_charge(struct cpu_stalls *stalls, uint64_t cost_us, uint64_t now_ms);

/* Charges a query to the stall budget. Call this for every query. `percent` is the client's share
 * of the thread, and `has_backlog` is true if the client has other queries waiting.
 *
 * Queries have a larger budget than other stalls. A client gets an initial allowance of 10 ms for
 * each percent of its share. After that, its long queries may use a quarter of its share. A query
 * is charged eight times its cost if it took more than 20 ms, or if the client has a backlog.
 *
 * When a client is over budget, its queries are stopped early and return smaller pages. This should
 * only happen to a client that reads continuously. While the client has a backlog, it is kept over
 * budget for up to 16 s after its last long query.
 *
 * Returns the amount to charge to the client's share: `cost_us`, or four times as much if the
 * client is over budget and has a backlog. */
uint64_t cpu_stalls_charge_query(struct cpu_stalls *stalls, uint64_t cost_us, uint64_t percent,
                                 bool has_backlog, uint64_t now_ms);
void cpu_stalls_refund(struct cpu_stalls *stalls, uint64_t cost_us);

/* Returns how long the client must wait before it may cause another stall, or 0 if it need not
 * wait. */
uint64_t cpu_stalls_wait_ms(const struct cpu_stalls *stalls, uint64_t now_ms);

#endif
