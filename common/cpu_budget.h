/* cpu_budget.h - PURE: accounting for the CPU time that one client takes from a shared thread.
 *
 * A client delays the others in two ways: by keeping the thread busy, and by single pieces of work
 * that cannot be interrupted. There is a budget for each. Both apply only while another client is
 * active, so a client that is alone runs at full speed. Each struct starts zeroed. */
#ifndef COMMON_CPU_BUDGET_H
#define COMMON_CPU_BUDGET_H

#include <stdbool.h>
#include <stdint.h>

enum {
    CPU_UNLIMITED_PERCENT = 100, /* a share this large or larger is not limited */
    CPU_ACTIVE_MS = 2000,        /* a client counts as active for this long after a request */
    CPU_SHORT_QUERY_US = 2000,   /* query time limit once the stall budget is used up */
    CPU_LONG_QUERY_US = 250000,  /* query time limit while stall budget remains */
    CPU_STALL_MIN_US = 1500,     /* a shorter query is not a stall */
    CPU_LARGE_PUT_BYTES = 65536, /* a smaller put is cheap to reject */
};

/* The last two clients that were active. A client is identified by an arbitrary number, such as a
 * pointer. */
struct cpu_activity {
    uintptr_t client;
    uint64_t until_ms, other_until_ms;
};

void cpu_activity_note(struct cpu_activity *activity, uintptr_t client, uint64_t now_ms);
bool cpu_activity_has_other(const struct cpu_activity *activity, uintptr_t client, uint64_t now_ms);

/* A share of the thread's time. The client pauses after its work until it is within the share. */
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

/* The budget for stalls, which are long pieces of work that cannot be interrupted. They may take
 * 1/800 of the time, which keeps them out of the 99th percentile of other clients' latency. The
 * first 5 ms are free, and no client waits longer than 30 s. */
struct cpu_stalls {
    uint64_t paid_ms;
    /* Until this time, a client that is over budget stays so while it has queries waiting. */
    uint64_t held_until_ms;
};

void cpu_stalls_charge(struct cpu_stalls *stalls, uint64_t cost_us, uint64_t now_ms);

/* Charges a query to the stall budget. Call this for every query.
 *
 * Queries have a larger budget than other stalls: the first `percent` times 10 ms are free, and
 * after that they may use a quarter of the client's share. The queries of a client that is over
 * budget are cut short and return smaller pages. This should only happen to a client that reads
 * continuously. A query counts eight times if it took more than 20 ms, or if the client has a
 * backlog of other waiting queries. While it has such a backlog, a client that is over budget stays
 * so for up to 16 s after its last long query.
 *
 * Returns the amount to charge to the client's share: `cost_us`, or four times as much if the
 * client is over budget and has a backlog. */
uint64_t cpu_stalls_charge_query(struct cpu_stalls *stalls, uint64_t cost_us, uint64_t percent,
                                 bool has_backlog, uint64_t now_ms);
void cpu_stalls_refund(struct cpu_stalls *stalls, uint64_t cost_us);

/* Returns the time until the client may cause another stall; 0 if it may immediately. */
uint64_t cpu_stalls_wait_ms(const struct cpu_stalls *stalls, uint64_t now_ms);

#endif
