#include "checkpointer/schedule.h"

#include "common/bytes.h"

enum { LOOK_S = 10, RETRY_DOUBLINGS_MAX = 20 };

#define SECOND_NS 1000000000ULL

uint64_t schedule_look_ms(const struct schedule_settings *settings)
{
    return min_u64(LOOK_S, settings->every_s) * 1000;
}

uint64_t schedule_retry_ms(const struct schedule_settings *settings, uint32_t failures)
{
    uint32_t doublings = failures > 0 ? failures - 1 : 0;
    uint64_t wait_s = LOOK_S << min_u64(doublings, RETRY_DOUBLINGS_MAX);
    return min_u64(wait_s, settings->every_s) * 1000;
}

uint64_t schedule_hold_s(const struct schedule_settings *settings)
{
    return settings->every_s + settings->hold_s;
}

/* Returns the milliseconds from `now` until `time`, rounded up, or 0 if `time` has passed. */
static uint64_t ms_until(uint64_t now, uint64_t time)
{
    return time > now ? (time - now + 999999) / 1000000 : 0;
}

/* Decides what to do if nothing was written since the newest checkpoint. The cluster retains the
 * changes that follow a checkpoint only for a limited period, so this returns SCHEDULE_RENEW once
 * half of the period has passed. */
static enum schedule_action keep_hold(const struct schedule_settings *settings,
                                      const struct schedule_scope *scope, uint64_t *wait_ms)
{
    uint64_t since = scope->renewed > scope->listed ? scope->renewed : scope->listed;
    uint64_t half = schedule_hold_s(settings) * SECOND_NS / 2;
    if (scope->newest == 0)
        return SCHEDULE_WAIT;
    *wait_ms = min_u64(*wait_ms, ms_until(scope->now, since + half));
    return scope->now >= since + half ? SCHEDULE_RENEW : SCHEDULE_WAIT;
}

enum schedule_action schedule_next(const struct schedule_settings *settings,
                                   const struct schedule_scope *scope, uint64_t *wait_ms)
{
    uint64_t due = scope->newest > 0 ? scope->listed + settings->every_s * SECOND_NS : 0;
    *wait_ms = schedule_look_ms(settings);
    if (scope->now < scope->retry_at) {
        *wait_ms = ms_until(scope->now, scope->retry_at);
        return SCHEDULE_WAIT;
    }
    if (scope->head <= scope->newest)
        return keep_hold(settings, scope, wait_ms);
    if (scope->now < due) {
        *wait_ms = ms_until(scope->now, due);
        return SCHEDULE_WAIT;
    }
    if (scope->now < scope->other_until) {
        *wait_ms = min_u64(*wait_ms, ms_until(scope->now, scope->other_until));
        return SCHEDULE_WAIT;
    }
    return SCHEDULE_MAKE;
}
