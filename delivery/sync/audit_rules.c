#include "delivery/sync/audit_rules.h"

#include "common/text.h"

/* ---- health ---------------------------------------------------------------------------------- */

static bool is_failing(const struct health *health)
{
    return health->state >= HEALTH_FAILED;
}

static uint64_t after(uint64_t now_ms, uint64_t interval_ms)
{
    return interval_ms > 0 ? now_ms + interval_ms : UINT64_MAX;
}

static void begin_verifying(struct audit_rules *rules, uint64_t now_ms)
{
    if (!rules->is_verifying) {
        rules->waiting_since_ms = now_ms;
        rules->postponed = 0;
    }
    rules->is_verifying = rules->options.has_health;
}

static void note_change(struct audit_rules *rules, uint64_t now_ms)
{
    if (rules->health.state == HEALTH_PASSED)
        rules->health.state = HEALTH_CHANGED;
    begin_verifying(rules, now_ms);
}

static void postpone(struct audit_rules *rules, uint64_t now_ms)
{
    if (++rules->postponed <= AUDIT_STARVED_COUNT ||
        sub_or_zero(now_ms, max_u64(rules->waiting_since_ms, rules->hold_end_ms)) <
            AUDIT_STARVED_MS)
        return;
    /* Treat the health as unknown, because the last health check is too old to rely on. */
    rules->is_verifying = rules->options.has_health;
    rules->hold_end_ms = now_ms + AUDIT_HOLD_MS;
    rules->postponed = 0;
}

static void note_reload(struct audit_rules *rules, uint64_t now_ms)
{
    rules->loaded_ms = now_ms;
    rules->health_ms = now_ms + min_u64(rules->options.health_interval_ms, AUDIT_SETTLE_MAX_MS);
    postpone(rules, now_ms);
}

static void note_result(struct health *health, const char *failure, bool is_new)
{
    if (failure == NULL) {
        *health = (struct health){.state = HEALTH_PASSED};
        return;
    }
    if (is_new || !is_failing(health))
        span_to_string(health->reason, sizeof health->reason, SPAN_TEXT(failure));
    if (!is_failing(health))
        health->state = health->state == HEALTH_CHANGED ? HEALTH_REGRESSED : HEALTH_FAILED;
}

static void schedule_health(struct audit_rules *rules, uint64_t now_ms)
{
    uint64_t interval_ms = rules->options.interval_ms;
    if (interval_ms == 0 && is_failing(&rules->health))
        interval_ms = AUDIT_RECOVERY_MS;
    rules->health_ms = after(now_ms, interval_ms);
    rules->hold_end_ms = 0;
    if (!rules->is_verifying) {
        rules->waiting_since_ms = rules->health_ms;
        rules->postponed = 0;
    }
}

/* Records the health of the service after `sync` has started or the files have changed. The result
 * is sent with the acknowledgment of the change, so it bypasses the rate limit on reports. */
static void finish_verifying(struct audit_rules *rules, const char *failure, uint64_t now_ms)
{
    note_result(&rules->health, failure, true);
    rules->shown_health = rules->health;
    rules->is_verifying = false;
    schedule_health(rules, now_ms);
}

static uint64_t health_due_ms(const struct audit_rules *rules)
{
    bool can_run =
        rules->options.has_health && rules->facts.version != 0 && !rules->facts.is_in_trial;
    return can_run ? rules->health_ms : UINT64_MAX;
}

/* ---- reports --------------------------------------------------------------------------------- */

static void show_health(struct audit_rules *rules, uint64_t now_ms)
{
    const struct health *health = &rules->health, *shown = &rules->shown_health;
    bool differs = (is_failing(health) || is_failing(shown)) && health->state != shown->state;
    if (!differs || now_ms < rules->health_report_ms)
        return;
    rules->shown_health = *health;
    rules->health_report_ms = now_ms + AUDIT_REPORT_MS;
}

static void show_edits(struct audit_rules *rules, uint64_t now_ms)
{
    const struct edits *edits = &rules->facts.edits, *shown = &rules->shown_edits;
    bool differs = edits->count != shown->count || strcmp(edits->first, shown->first) != 0;
    if (!differs || rules->options.interval_ms == 0 ||
        now_ms + (uint64_t)AUDIT_EDIT_BURST * AUDIT_REPORT_MS < rules->edits_report_ms)
        return;
    rules->shown_edits = *edits;
    rules->edits_report_ms = max_u64(rules->edits_report_ms, now_ms) + AUDIT_REPORT_MS;
}

/* ---- the public functions -------------------------------------------------------------------- */

void audit_rules_open(struct audit_rules *rules, const struct audit_options *options,
                      const struct health *stored, const struct audit_facts *facts)
{
    *rules = (struct audit_rules){.options = *options,
                                  .facts = *facts,
                                  .files_ms = after(facts->now_ms, options->interval_ms)};
    if (options->has_health)
        rules->health = rules->shown_health = *stored;
    (facts->is_loaded ? begin_verifying : note_change)(rules, facts->now_ms);
    note_reload(rules, facts->now_ms);
}

void audit_rules_see(struct audit_rules *rules, const struct audit_facts *facts)
{
    bool has_switched = facts->version != rules->facts.version;
    bool has_changed = has_switched || facts->is_loaded != rules->facts.is_loaded;
    /* A version that is replaced before its first health check is presumed to have been healthy. */
    if (has_switched && rules->facts.version != 0 && rules->health.state == HEALTH_UNKNOWN)
        rules->health.state = HEALTH_PASSED;
    rules->facts = *facts;
    if (has_changed)
        note_change(rules, facts->now_ms);
    if (has_changed && facts->is_loaded)
        note_reload(rules, facts->now_ms);
    if (has_switched)
        rules->shown_edits = (struct edits){0};
    show_health(rules, facts->now_ms);
    show_edits(rules, facts->now_ms);
}

enum audit_step audit_rules_next(const struct audit_rules *rules)
{
    uint64_t now_ms = rules->facts.now_ms;
    if (now_ms < audit_rules_due_ms(rules))
        return AUDIT_WAIT;
    return health_due_ms(rules) <= rules->files_ms ? AUDIT_HEALTH : AUDIT_FILES;
}

uint64_t audit_rules_due_ms(const struct audit_rules *rules)
{
    return min_u64(health_due_ms(rules), rules->files_ms);
}

void audit_rules_finish_health(struct audit_rules *rules, const char *failure, uint64_t now_ms)
{
    uint64_t interval_ms = rules->options.health_interval_ms;
    bool is_starved = now_ms < rules->hold_end_ms;
    uint64_t end_ms = (is_starved ? rules->waiting_since_ms : rules->loaded_ms) + interval_ms;
    if (!rules->is_verifying || !rules->facts.is_loaded) {
        note_result(&rules->health, failure, false);
        schedule_health(rules, now_ms);
    } else if (failure == NULL || now_ms >= end_ms) {
        finish_verifying(rules, failure, now_ms);
    } else {
        rules->health_ms = min_u64(now_ms + AUDIT_RETRY_MS, end_ms);
    }
}

void audit_rules_cancel_health(struct audit_rules *rules, uint64_t now_ms)
{
    rules->health_ms = now_ms + min_u64(rules->options.health_interval_ms, AUDIT_RETRY_MS);
    if (rules->is_verifying)
        postpone(rules, now_ms);
}

void audit_rules_note_delay(struct audit_rules *rules, uint64_t now_ms)
{
    if (now_ms >= rules->waiting_since_ms)
        postpone(rules, now_ms);
}

/* Schedules the next comparison of the files. The pause depends on the cheaper of the last two
 * comparisons. A comparison is expensive when it has to read files whose timestamps have changed,
 * and one such outlier should not lengthen the pause. */
void audit_rules_finish_files(struct audit_rules *rules, uint64_t cost_us, uint64_t now_ms)
{
    uint64_t pause_ms = min_u64(cost_us, rules->files_cost_us) * AUDIT_COST_FACTOR / 1000;
    rules->files_cost_us = cost_us;
    rules->files_ms = now_ms + max_u64(rules->options.interval_ms, pause_ms);
}

void audit_rules_note_trial(struct audit_rules *rules, bool has_passed, uint64_t now_ms)
{
    if (has_passed) {
        finish_verifying(rules, NULL, now_ms);
    } else {
        note_change(rules, now_ms);
        rules->health_ms = now_ms;
    }
}

bool audit_rules_holds_states(const struct audit_rules *rules, uint64_t now_ms)
{
    return now_ms < rules->hold_end_ms && health_due_ms(rules) != UINT64_MAX;
}
