#include "common/cpu_budget.h"

#include "common/bytes.h"

enum { BURST_US = 2000, COST_MAX_US = 50000, REJECTED_FACTOR = 16 };
enum { STALL_FACTOR = 800, STALLS_FREE_MS = 4000, STALLS_DEBT_MAX_MS = 34000 };
enum { QUERY_FACTOR = 400, QUERIES_DEBT_MAX_MS = 20000 };
enum { HEAVY_US = 20000, HEAVY_FACTOR = 8, BACKLOG_MS = 2000, HELD_MS = 14000, BACKLOG_FACTOR = 4 };

void cpu_activity_note(struct cpu_activity *activity, uintptr_t client, uint64_t now_ms)
{
    if (client != activity->client)
        activity->other_until_ms = activity->until_ms;
    activity->client = client;
    activity->until_ms = now_ms + CPU_ACTIVE_MS;
}

bool cpu_activity_has_other(const struct cpu_activity *activity, uintptr_t client, uint64_t now_ms)
{
    return now_ms < (client == activity->client ? activity->other_until_ms : activity->until_ms);
}

/* The client has to pause in proportion to the cost of its work. The cost is capped, so that one
 * long piece of work cannot cause a pause long enough for a request to time out. */
void cpu_share_charge(struct cpu_share *share, uint64_t cost_us, uint64_t percent, uint64_t now_us)
{
    if (percent >= CPU_UNLIMITED_PERCENT)
        return;
    cost_us = min_u64(cost_us, COST_MAX_US);
    share->paid_us += sub_or_zero(sub_or_zero(now_us, cost_us + BURST_US), share->paid_us);
    share->paid_us += cost_us * 100 / percent;
}

void cpu_share_charge_rejected(struct cpu_share *share, uint64_t cost_us, uint64_t percent,
                               uint64_t now_us)
{
    cpu_share_charge(share, cost_us, percent, now_us);
    if (percent < CPU_UNLIMITED_PERCENT)
        share->paid_us += min_u64(cost_us * (REJECTED_FACTOR - 1), COST_MAX_US) * 100 / percent;
}

uint64_t cpu_share_wait_us(const struct cpu_share *share, uint64_t now_us)
{
    return sub_or_zero(share->paid_us, now_us);
}

static void add_debt(struct cpu_stalls *stalls, uint64_t debt_us, uint64_t max_ms, uint64_t now_ms)
{
    stalls->paid_ms =
        now_ms + min_u64(sub_or_zero(stalls->paid_ms, now_ms) + debt_us / 1000, max_ms);
}

void cpu_stalls_charge(struct cpu_stalls *stalls, uint64_t cost_us, uint64_t now_ms)
{
    add_debt(stalls, cost_us * STALL_FACTOR, STALLS_DEBT_MAX_MS, now_ms);
}

uint64_t cpu_stalls_charge_query(struct cpu_stalls *stalls, uint64_t cost_us, uint64_t percent,
                                 bool has_backlog, uint64_t now_ms)
{
    bool is_long = cost_us >= CPU_STALL_MIN_US;
    uint64_t weight = has_backlog || cost_us > HEAVY_US ? HEAVY_FACTOR : 1;
    if (is_long)
        add_debt(stalls, cost_us * weight * QUERY_FACTOR / percent, QUERIES_DEBT_MAX_MS, now_ms);
    if (is_long)
        stalls->held_until_ms = now_ms + HELD_MS;
    uint64_t wait_ms = cpu_stalls_wait_ms(stalls, now_ms);
    if (wait_ms == 0 || !has_backlog)
        return cost_us;
    /* Keep the client over budget, because its waiting queries may also be long. */
    if (now_ms < stalls->held_until_ms)
        stalls->paid_ms += sub_or_zero(BACKLOG_MS, wait_ms);
    return cost_us * BACKLOG_FACTOR;
}

void cpu_stalls_refund(struct cpu_stalls *stalls, uint64_t cost_us)
{
    stalls->paid_ms = sub_or_zero(stalls->paid_ms, cost_us * STALL_FACTOR / 1000);
}

uint64_t cpu_stalls_wait_ms(const struct cpu_stalls *stalls, uint64_t now_ms)
{
    return sub_or_zero(stalls->paid_ms, now_ms + STALLS_FREE_MS);
}
