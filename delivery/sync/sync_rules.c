#include "delivery/sync/sync_rules.h"

/* Returns the earliest time at which an update or a reload that is due at `due_ms` may begin. */
static uint64_t permitted_ms(const struct sync_facts *facts, uint64_t due_ms)
{
    return facts->trial_allows_update ? max_u64(due_ms, facts->rest_end_ms) : SYNC_NEVER;
}

/* Returns the time at which the update may begin. If the keys are unchanged, --min-interval does
 * not apply, because the update only checks that the directory still exists. */
static uint64_t update_ms(const struct sync_facts *facts)
{
    if (!facts->is_changed)
        return facts->trial_allows_update ? facts->update_ms : SYNC_NEVER;
    return facts->is_health_starved ? SYNC_NEVER : permitted_ms(facts, facts->update_ms);
}

static bool is_change_imminent(const struct sync_facts *facts)
{
    return facts->is_changed && !facts->has_update_failed &&
           update_ms(facts) <= facts->now_ms + SYNC_CATCH_UP_MAX_MS;
}

static uint64_t audit_ms(const struct sync_facts *facts)
{
    return is_change_imminent(facts) ? SYNC_NEVER : facts->audit_ms;
}

enum sync_step sync_rules_next(const struct sync_facts *facts)
{
    const uint64_t now_ms = facts->now_ms;
    const bool has_trial_step = facts->trial_step != STEP_WAIT;
    const bool may_reload = permitted_ms(facts, facts->reload_ms) <= now_ms;
    const bool is_reload_next = !facts->has_reload_failed || facts->last_step == SYNC_STEP_UPDATE;
    /* clang-format off */
    const struct {
        bool holds;
        enum sync_step step;
    } rows[] = {
        {facts->trial_step == STEP_REVERT,                         SYNC_STEP_TRIAL},
        {facts->open_ms <= now_ms && !facts->is_stopping,          SYNC_STEP_OPEN},
        {facts->has_trial_ended && facts->reload_ms != SYNC_NEVER, SYNC_STEP_RELOAD_AFTER_TRIAL},
        {facts->is_stopping && has_trial_step,                     SYNC_STEP_TRIAL},
        {facts->is_stopping,                                       SYNC_STEP_EXIT},
        {may_reload && is_reload_next,                             SYNC_STEP_RELOAD},
        {facts->last_step != SYNC_STEP_READ,                       SYNC_STEP_READ},
        {has_trial_step,                                           SYNC_STEP_TRIAL},
        {facts->prune_ms <= now_ms,                                SYNC_STEP_PRUNE},
        {update_ms(facts) <= now_ms,                               SYNC_STEP_UPDATE},
        {may_reload,                                               SYNC_STEP_RELOAD},
        {audit_ms(facts) <= now_ms,                                SYNC_STEP_AUDIT},
    };
    /* clang-format on */
    for (size_t i = 0; i < COUNT_OF(rows); i++)
        if (rows[i].holds)
            return rows[i].step;
    return SYNC_STEP_WAIT;
}

uint64_t sync_rules_wake_ms(const struct sync_facts *facts)
{
    const uint64_t times_ms[] = {facts->open_ms,  facts->trial_ms,
                                 facts->prune_ms, update_ms(facts),
                                 audit_ms(facts), permitted_ms(facts, facts->reload_ms)};
    uint64_t wake_ms = SYNC_NEVER;
    for (size_t i = 0; i < COUNT_OF(times_ms); i++)
        wake_ms = min_u64(wake_ms, times_ms[i]);
    return wake_ms;
}

bool sync_rules_interrupts(const struct sync_facts *facts)
{
    return facts->is_stopping || facts->has_new_plan || is_change_imminent(facts) ||
           min_u64(facts->open_ms, facts->trial_ms) <= facts->now_ms;
}
