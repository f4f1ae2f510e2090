#include "delivery/rollout/rollout.h"

enum { NS_PER_S = 1000000000, REPORTS_WITHIN_S = 2 * 3600 };
enum { PAUSE_MIN_MS = 20, PAUSE_MAX_MS = 1000, ROW_PAUSE_US = 10, FEW_ROWS = 10000 };

bool rollout_add(struct rollout *rollout, enum rollout_state state, uint64_t acked_ns,
                 uint64_t now_ns)
{
    uint64_t age_s = now_ns > acked_ns ? (now_ns - acked_ns) / NS_PER_S : 0;
    if (rollout->seen_within_s > 0 && age_s >= rollout->seen_within_s) {
        rollout->ignored++;
        return false;
    }
    rollout->counts[state]++;
    return true;
}

bool rollout_needs_heartbeats(const struct rollout *rollout)
{
    return rollout->seen_within_s > 0 && rollout->seen_within_s < REPORTS_WITHIN_S;
}

uint64_t rollout_total(const struct rollout *rollout)
{
    return rollout->counts[ROLLOUT_HAS] + rollout->counts[ROLLOUT_BEHIND] +
           rollout->counts[ROLLOUT_FAILED];
}

enum rollout_result rollout_result(const struct rollout *rollout)
{
    if (rollout_total(rollout) == 0)
        return ROLLOUT_NO_CONSUMERS;
    if (rollout->counts[ROLLOUT_FAILED] > 0)
        return ROLLOUT_HAS_FAILURES;
    if (rollout->unmatched.size > 0)
        return ROLLOUT_NO_CONSUMERS;
    if (rollout->counts[ROLLOUT_BEHIND] > 0 || rollout_total(rollout) < rollout->expected)
        return ROLLOUT_INCOMPLETE;
    return rollout->unhealthy == rollout_total(rollout) ? ROLLOUT_HAS_FAILURES : ROLLOUT_COMPLETE;
}

bool rollout_is_pending(const struct rollout *rollout)
{
    enum rollout_result result = rollout_result(rollout);
    return result == ROLLOUT_INCOMPLETE ||
           (result == ROLLOUT_NO_CONSUMERS && rollout->expected > 0);
}

/* Pauses grow with the time waited, so that a slow rollout costs the node little, and the end of a
 * fast rollout is noticed quickly. If there are many consumers, the pause lasts at least as long as
 * it took to read the list of consumers. The node serves the list in the same thread that applies
 * the consumers' reports, so this pause leaves at least half of that thread's time for the
 * reports. */
uint64_t rollout_pause_ms(uint64_t waited_ms, uint64_t rows, uint64_t read_ms)
{
    uint64_t for_rows_ms = max_u64(rows * ROW_PAUSE_US / 1000, rows > FEW_ROWS ? read_ms : 0);
    return max_u64(min_u64(PAUSE_MIN_MS + waited_ms / 10, PAUSE_MAX_MS), for_rows_ms);
}

const char *rollout_state_name(enum rollout_state state)
{
    static const char *const names[] = {
        [ROLLOUT_HAS] = "has", [ROLLOUT_BEHIND] = "behind", [ROLLOUT_FAILED] = "failed"};
    return names[state];
}

const char *rollout_result_name(enum rollout_result result)
{
    static const char *const names[] = {[ROLLOUT_COMPLETE] = "complete",
                                        [ROLLOUT_INCOMPLETE] = "incomplete",
                                        [ROLLOUT_HAS_FAILURES] = "failed",
                                        [ROLLOUT_NO_CONSUMERS] = "no_consumers"};
    return names[result];
}
