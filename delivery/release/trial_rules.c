#include "delivery/release/trial_rules.h"

#include "common/text.h"

#include <assert.h>
#include <string.h>

#define TO(phase) (1U << PHASE_##phase)

/* The legal transitions from each phase. A new release, or a new roll call (the publisher asking
 * which machines are ready), leads back to PHASE_IDLE, unless the machine has built or is running
 * the new version. A process that finds an unfinished trial of an earlier process begins in
 * PHASE_TRYING. */
static const unsigned transitions[] = {
    [PHASE_IDLE] = TO(IDLE) | TO(HEALTHY) | TO(DONE),
    [PHASE_HEALTHY] = TO(IDLE) | TO(READY) | TO(DONE),
    [PHASE_READY] = TO(IDLE) | TO(RENDERED) | TO(BUILT) | TO(DONE),
    [PHASE_RENDERED] = TO(READY) | TO(DONE),
    [PHASE_BUILT] = TO(ANNOUNCED) | TO(CONFIRMED) | TO(DONE),
    [PHASE_ANNOUNCED] = TO(CONFIRMED) | TO(DONE),
    [PHASE_CONFIRMED] = TO(TRYING) | TO(DONE),
    [PHASE_TRYING] = TO(FOLLOWED) | TO(DONE),
    [PHASE_FOLLOWED] = TO(DONE),
    [PHASE_DONE] = TO(IDLE),
};

/* ---- questions ------------------------------------------------------------------------------- */

static bool is_open(const struct trial_plan *plan)
{
    return plan->state == TRIAL_PLAN_CALLING || plan->state == TRIAL_PLAN_RUNNING;
}

static bool is_joined(const struct trial_rules *rules, const struct trial_plan *plan)
{
    return strcmp(plan->release, rules->joined.release) == 0 &&
           plan->history == rules->joined.history;
}

static bool is_joined_and_open(const struct trial_rules *rules, const struct trial_plan *plan)
{
    return is_open(plan) && is_joined(rules, plan);
}

static bool has_base(const struct trial_rules *rules, const struct trial_facts *facts)
{
    return facts->history == rules->joined.history &&
           release_fingerprint_equal(facts->fingerprint, rules->joined.fingerprint);
}

static bool has_candidate(const struct trial_rules *rules)
{
    return rules->phase >= PHASE_RENDERED && rules->phase <= PHASE_FOLLOWED;
}

/* Returns true if the plan belongs to another release that is based on a different state of the
 * prefix. In that case, the machine must not revert yet: our release may have been promoted, and
 * the watch on the plan can miss a promotion if the next release follows immediately. The trial
 * ends when the watch on the prefix delivers the new state. */
static bool is_overtaken(const struct trial_rules *rules)
{
    const struct trial_plan *plan = &rules->plan;
    return plan->history == rules->joined.history && !is_joined(rules, plan) &&
           !release_fingerprint_equal(plan->fingerprint, rules->joined.fingerprint);
}

/* After a restart, read our stored report before sending one. It tells the publisher whether this
 * machine had switched, and a new report would overwrite it. */
static bool must_recall(const struct trial_rules *rules)
{
    return !rules->has_recalled && rules->plan.asks && is_open(&rules->plan);
}

/* Returns true if this machine has reported that it left the release. That report must not be
 * replaced, even if the release ends while the service is still reloading. */
static bool has_reported_leaving(const struct trial_rules *rules)
{
    return rules->part.has_left && rules->phase == PHASE_DONE &&
           is_joined_and_open(rules, &rules->plan);
}

static uint64_t bake_end_ms(const struct trial_rules *rules)
{
    return max_u64(rules->reloaded_ms, rules->arrived_ms) + rules->plan.bake_ms;
}

/* Returns when the next health check is due. The check is brought forward to the end of the bake
 * time (the time for which the machine must stay healthy), but always runs at least one interval
 * after the reload. */
static uint64_t health_due_ms(const struct trial_rules *rules)
{
    uint64_t regular_ms = rules->health_ms + rules->interval_ms;
    if (rules->has_passed)
        return regular_ms;
    return min_u64(regular_ms,
                   max_u64(bake_end_ms(rules), rules->reloaded_ms + rules->interval_ms));
}

/* ---- transitions ----------------------------------------------------------------------------- */

static void enter(struct trial_rules *rules, enum trial_phase phase)
{
    assert((transitions[rules->phase] & (1U << phase)) != 0);
    rules->phase = phase;
}

static void join_new_release(struct trial_rules *rules)
{
    if (has_candidate(rules) || !is_open(&rules->plan) || is_joined(rules, &rules->plan))
        return;
    rules->joined = rules->plan;
    rules->part = (struct trial_part){.is_asked = rules->plan.asks};
    enter(rules, PHASE_IDLE);
    rules->failure = FAILURE_NONE;
    rules->retry_ms = 0;
    rules->has_checked_edits = false;
}

/* Resets a waiting machine for a new roll call, so that the machine repeats its checks as it would
 * after a restart. The earlier results may be hours old. */
static void forget_call(struct trial_rules *rules)
{
    if (rules->phase > PHASE_READY && rules->failure != FAILURE_NOT_READY)
        return;
    if (rules->part.was_ready)
        rules->part.inherited = RELEASE_ANSWER_UNSWITCHED;
    rules->part.was_ready = false;
    enter(rules, PHASE_IDLE);
    rules->failure = FAILURE_NONE;
    rules->retry_ms = 0;
    rules->has_checked_edits = false;
}

/* Records a failure, unless one has already been recorded. */
static void fail(struct trial_rules *rules, enum trial_failure reason)
{
    if (rules->failure == FAILURE_NONE)
        rules->failure = reason;
}

static void leave_release(struct trial_rules *rules)
{
    enter(rules, PHASE_DONE);
    join_new_release(rules);
}

static enum trial_step step_at(struct trial_rules *rules, const struct trial_facts *facts,
                               uint64_t due_ms, enum trial_step step)
{
    if (facts->now_ms >= due_ms)
        return step;
    rules->due_ms = min_u64(rules->due_ms, due_ms);
    return STEP_WAIT;
}

/* ---- the next step --------------------------------------------------------------------------- */

static enum trial_step next_at_call(struct trial_rules *rules, const struct trial_facts *facts)
{
    rules->part.has_update_error = rules->plan.asks && facts->update_error != NULL;
    if (rules->plan.state != TRIAL_PLAN_CALLING || !has_base(rules, facts) || !facts->is_live)
        return STEP_WAIT;
    if (!rules->has_checked_edits)
        return step_at(rules, facts, rules->retry_ms, STEP_CHECK_EDITS);
    if (rules->plan.includes_unhealthy && rules->phase == PHASE_IDLE) {
        enter(rules, PHASE_HEALTHY);
        rules->failure = FAILURE_NONE;
    }
    return step_at(rules, facts, rules->retry_ms,
                   rules->phase == PHASE_IDLE ? STEP_RUN_HEALTH : STEP_CONFIRM);
}

static bool is_excused(const struct trial_rules *rules)
{
    return rules->plan.asks && rules->part.effect == RELEASE_ANSWER_UNAFFECTED;
}

static enum trial_step next_when_ready(struct trial_rules *rules, const struct trial_facts *facts)
{
    bool must_try = rules->plan.is_admitted && !is_excused(rules);
    bool must_render = rules->plan.is_surveyed && rules->part.effect == 0;
    if (rules->plan.state != TRIAL_PLAN_RUNNING || !(must_try || must_render))
        return STEP_WAIT;
    if (!has_base(rules, facts)) {
        fail(rules, FAILURE_PREFIX_CHANGED);
        leave_release(rules);
        return STEP_WAIT;
    }
    return facts->is_live ? step_at(rules, facts, facts->rest_end_ms, STEP_BUILD) : STEP_WAIT;
}

static enum trial_step next_when_built(struct trial_rules *rules, const struct trial_facts *facts)
{
    if (facts->is_stopping)
        fail(rules, FAILURE_STOPPED);
    if (!is_joined_and_open(rules, &rules->plan))
        fail(rules, FAILURE_RELEASE_ENDED);
    if (!has_base(rules, facts))
        fail(rules, FAILURE_PREFIX_CHANGED);
    if (rules->failure != FAILURE_NONE || rules->phase == PHASE_RENDERED)
        return STEP_DISCARD;
    if (!rules->has_checked_edits)
        return STEP_CHECK_EDITS;
    if (rules->phase == PHASE_BUILT && rules->part.is_asked)
        return STEP_ANNOUNCE;
    return rules->phase != PHASE_CONFIRMED ? STEP_CONFIRM : STEP_SWITCH;
}

/* Records that the process is stopping during a trial, and whether the machine signs off (leaves
 * the fleet). The publisher limits how many machines may leave, because the change may be what
 * stops them. */
static void note_stop(struct trial_rules *rules, const struct trial_facts *facts)
{
    if (rules->failure == FAILURE_NONE)
        rules->part.has_left = facts->signs_off;
    fail(rules, FAILURE_STOPPED);
}

/* Reports a failure when the process stops before its trial. If the machine merely removed its
 * consumer, the publisher could not distinguish it from a machine that switched and died. */
static void stop_outside_trial(struct trial_rules *rules)
{
    if (rules->plan.asks && is_open(&rules->plan) && rules->phase <= PHASE_READY) {
        fail(rules, FAILURE_STOPPED);
        leave_release(rules);
    }
}

static void note_return(struct trial_rules *rules, const struct trial_facts *facts)
{
    bool has_switched =
        rules->part.has_switched || (rules->part.inherited & RELEASE_ANSWER_SWITCHING) != 0;
    if (!has_switched || facts->is_stopping)
        return;
    if (facts->update_error != NULL || (!facts->is_reverting && facts->health_error != NULL))
        rules->part.back = RELEASE_ANSWER_BACK | RELEASE_ANSWER_UNHEALTHY;
    else
        rules->part.back = facts->is_reverting ? 0 : RELEASE_ANSWER_BACK;
}

/* Returns the next step while the new version is live. A change of the prefix may be this release's
 * promotion, so it is handled before any reason to revert. */
static enum trial_step next_in_trial(struct trial_rules *rules, const struct trial_facts *facts)
{
    bool is_restored = facts->history != rules->joined.history;
    if (rules->promoted_id != 0)
        return step_at(rules, facts, rules->retry_ms, STEP_KEEP);
    if (!is_restored && !has_base(rules, facts) && !rules->has_followed && !facts->is_stopping)
        return STEP_FOLLOW;
    if (facts->is_stopping)
        note_stop(rules, facts);
    if (is_restored || (!is_joined_and_open(rules, &rules->plan) && !is_overtaken(rules)))
        fail(rules, FAILURE_RELEASE_ENDED);
    if (facts->now_ms >= rules->contact_ms + TRIAL_SILENCE_MS)
        fail(rules, FAILURE_CUT_OFF);
    if (rules->failure != FAILURE_NONE)
        return step_at(rules, facts, rules->retry_ms, STEP_REVERT);
    if (rules->must_connect)
        return STEP_CONNECT;
    rules->due_ms = rules->contact_ms + TRIAL_SILENCE_MS;
    return step_at(rules, facts, health_due_ms(rules), STEP_RUN_HEALTH);
}

/* ---- outcomes -------------------------------------------------------------------------------- */

static void finish_health(struct trial_rules *rules, const struct trial_outcome *outcome)
{
    if (rules->phase == PHASE_IDLE) {
        enter(rules, outcome->is_ok ? PHASE_HEALTHY : PHASE_IDLE);
        rules->failure = outcome->is_ok ? FAILURE_NONE : FAILURE_OF_STEP;
        rules->retry_ms = outcome->is_ok ? 0 : outcome->end_ms + rules->interval_ms;
        return;
    }
    rules->health_ms = outcome->end_ms;
    rules->part.was_healthy |= outcome->is_ok;
    if (!outcome->is_ok) {
        fail(rules, FAILURE_OF_STEP);
    } else if (outcome->begin_ms >= bake_end_ms(rules) && !rules->has_passed) {
        rules->is_baked = true;
        rules->must_connect = rules->plan.needs_connection;
        rules->has_passed = !rules->must_connect;
    }
}

/* Handles the result of checking locally edited files. A check that fails during the roll call is
 * retried, because the edit may still be undone in time. A later failure is final, and another
 * machine is admitted instead. */
static void finish_check_edits(struct trial_rules *rules, const struct trial_outcome *outcome)
{
    rules->has_checked_edits = outcome->is_ok;
    if (outcome->is_ok || outcome->is_interrupted)
        return;
    fail(rules, rules->phase == PHASE_IDLE ? FAILURE_OF_STEP : FAILURE_EDITED);
    if (rules->phase == PHASE_IDLE)
        rules->retry_ms = outcome->end_ms + rules->interval_ms;
}

static void finish_connect(struct trial_rules *rules, const struct trial_outcome *outcome)
{
    rules->must_connect = false;
    rules->has_passed = outcome->is_ok && rules->is_baked;
    if (!outcome->is_ok)
        fail(rules, FAILURE_OF_STEP);
}

static void finish_recall(struct trial_rules *rules, const struct trial_outcome *outcome)
{
    rules->has_recalled = outcome->is_ok;
    rules->retry_ms = outcome->is_ok ? 0 : outcome->end_ms + TRIAL_RETRY_MS;
    rules->part.inherited =
        outcome->answers &
        (RELEASE_ANSWER_UNSWITCHED | RELEASE_ANSWER_SWITCHING | RELEASE_ANSWER_UNAFFECTED |
         RELEASE_ANSWER_LEFT | RELEASE_ANSWER_UNPROVEN);
}

static void finish_locate(struct trial_rules *rules, const struct trial_outcome *outcome)
{
    rules->retry_ms = outcome->is_ok ? 0 : outcome->end_ms + TRIAL_RETRY_MS;
    if (outcome->is_ok)
        rules->plan = outcome->plan;
}

static void finish_announce(struct trial_rules *rules, const struct trial_outcome *outcome)
{
    enter(rules, PHASE_ANNOUNCED);
    if (!outcome->is_ok)
        fail(rules, FAILURE_CUT_OFF);
}

static void finish_discard(struct trial_rules *rules)
{
    if (rules->failure == FAILURE_NONE)
        enter(rules, PHASE_READY);
    else
        leave_release(rules);
}

/* Makes the machine ready if the plan that was just read is still in its roll call, and has never
 * admitted this machine. Only such a plan proves that no earlier `sync` process has tried this
 * release. */
static void finish_first_confirm(struct trial_rules *rules, const struct trial_outcome *outcome)
{
    if (!outcome->is_ok) {
        rules->retry_ms = outcome->end_ms + TRIAL_RETRY_MS;
    } else if (outcome->plan.state == TRIAL_PLAN_CALLING && is_joined(rules, &outcome->plan) &&
               !outcome->plan.was_admitted) {
        enter(rules, PHASE_READY);
        rules->part.was_ready = true;
        rules->part.inherited = 0;
    } else {
        fail(rules, FAILURE_NOT_READY);
        leave_release(rules);
    }
}

static void finish_second_confirm(struct trial_rules *rules, const struct trial_outcome *outcome)
{
    enter(rules, PHASE_CONFIRMED);
    if (!outcome->is_ok)
        fail(rules, FAILURE_OF_STEP);
    else if (!is_joined_and_open(rules, &outcome->plan))
        fail(rules, FAILURE_RELEASE_ENDED);
    else if (!outcome->plan.is_admitted)
        fail(rules, FAILURE_WITHDRAWN);
}

static void finish_build(struct trial_rules *rules, const struct trial_outcome *outcome)
{
    rules->has_checked_edits = outcome->is_unchanged;
    if (outcome->is_ok)
        rules->part.effect =
            outcome->is_unchanged ? RELEASE_ANSWER_UNAFFECTED : RELEASE_ANSWER_AFFECTED;
    else
        fail(rules, outcome->is_interrupted ? FAILURE_STOPPED : FAILURE_OF_STEP);
    enter(rules, rules->plan.is_admitted && !is_excused(rules) ? PHASE_BUILT : PHASE_RENDERED);
}

/* Begins the trial. An interrupted reload is not recorded as a failure here: only a stop signal
 * interrupts it, and the next step then reverts anyway. */
static void finish_switch(struct trial_rules *rules, const struct trial_outcome *outcome)
{
    enter(rules, PHASE_TRYING);
    rules->reloaded_ms = rules->health_ms = rules->contact_ms = outcome->end_ms;
    rules->has_passed = rules->is_baked = rules->has_followed = false;
    rules->part.has_switched = true;
    rules->must_connect = rules->plan.needs_connection;
    rules->promoted_id = rules->retry_ms = 0;
    if (!outcome->is_ok && !outcome->is_interrupted)
        fail(rules, FAILURE_OF_STEP);
}

static void finish_follow(struct trial_rules *rules, const struct trial_outcome *outcome)
{
    rules->has_followed = true;
    fail(rules, FAILURE_PREFIX_CHANGED);
    if (outcome->is_ok)
        enter(rules, PHASE_FOLLOWED);
}

static void finish_trial(struct trial_rules *rules, const struct trial_outcome *outcome)
{
    if (outcome->is_ok)
        leave_release(rules);
    else
        rules->retry_ms = outcome->end_ms + TRIAL_RETRY_MS;
}

/* ---- the public functions -------------------------------------------------------------------- */

struct trial_plan trial_rules_summarize(const struct release_plan *plan, uint64_t change,
                                        const char *name, const struct release_place *place)
{
    static const enum trial_plan_state states[] = {[RELEASE_STATE_CALLING] = TRIAL_PLAN_CALLING,
                                                   [RELEASE_STATE_RUNNING] = TRIAL_PLAN_RUNNING,
                                                   [RELEASE_STATE_PROMOTED] = TRIAL_PLAN_PROMOTED,
                                                   [RELEASE_STATE_ABORTED] = TRIAL_PLAN_ABORTED};
    struct release_machine placed;
    const struct release_machine *own =
        release_roster_find(plan, place, &placed) ? &placed : release_plan_find(plan, name);
    struct trial_plan summary = {.state = states[plan->state],
                                 .change = change,
                                 .history = plan->history,
                                 .fingerprint = plan->fingerprint,
                                 .bake_ms = 1000 * min_u64(release_plan_bake_s(plan), UINT32_MAX),
                                 .is_admitted = own != NULL && own->role == RELEASE_ROLE_ADMITTED,
                                 .asks = plan->asks,
                                 .needs_list = release_roster_needs_list(plan, place),
                                 .needs_connection = plan->is_ordered,
                                 .includes_unhealthy = plan->include_unhealthy,
                                 .is_listed = own != NULL && plan->is_ordered,
                                 .was_admitted = own != NULL && own->role != RELEASE_ROLE_WAITING &&
                                                 own->role != RELEASE_ROLE_DROPPED,
                                 .is_surveyed = own != NULL && own->role == RELEASE_ROLE_WAITING &&
                                                plan->survey == RELEASE_SURVEY_OPEN};
    span_to_string(summary.release, sizeof summary.release, SPAN_TEXT(plan->id));
    return summary;
}

void trial_rules_open(struct trial_rules *rules, uint64_t interval_ms, bool has_good)
{
    *rules = (struct trial_rules){.interval_ms = interval_ms, .due_ms = UINT64_MAX};
    if (has_good) {
        rules->phase = PHASE_TRYING;
        rules->failure = FAILURE_STOPPED;
        rules->has_followed = true;
    }
}

void trial_rules_see(struct trial_rules *rules, const struct trial_plan *plan, uint64_t history,
                     bool is_stale, uint64_t now_ms)
{
    if (has_reported_leaving(rules))
        return;
    bool is_void = plan->state == TRIAL_PLAN_UNREADABLE || plan->history != history;
    const struct trial_plan seen = is_void ? (struct trial_plan){0} : *plan;
    rules->has_event = true;
    rules->is_ignored = is_void && (is_open(plan) || plan->state == TRIAL_PLAN_UNREADABLE);
    if (seen.change != rules->plan.change || seen.history != rules->plan.history) {
        rules->arrived_ms = now_ms;
        rules->has_passed = rules->is_baked = false;
    }
    if (seen.state == TRIAL_PLAN_CALLING && rules->plan.state == TRIAL_PLAN_RUNNING &&
        is_joined(rules, &seen) && !seen.was_admitted)
        forget_call(rules);
    rules->plan = seen;
    rules->has_recalled |= !must_recall(rules);
    rules->part.is_asked |= seen.asks && is_joined(rules, &seen);
    if (!is_stale && is_joined_and_open(rules, &seen))
        rules->contact_ms = now_ms;
    if (rules->phase == PHASE_TRYING && seen.state == TRIAL_PLAN_PROMOTED &&
        is_joined(rules, &seen)) {
        rules->promoted_id = seen.change;
        rules->promoted_history = history;
    }
    join_new_release(rules);
}

enum trial_step trial_rules_next(struct trial_rules *rules, const struct trial_facts *facts)
{
    rules->due_ms = UINT64_MAX;
    /* A plan from an older publisher has no digest of the prefix, so take the digest from the local
     * copy. */
    if (!rules->joined.fingerprint.has_digest && has_base(rules, facts))
        rules->joined.fingerprint = facts->fingerprint;
    if (rules->phase == PHASE_FOLLOWED)
        return step_at(rules, facts, rules->retry_ms, STEP_KEEP);
    if (rules->phase == PHASE_TRYING)
        return next_in_trial(rules, facts);
    if (has_candidate(rules))
        return next_when_built(rules, facts);
    if (must_recall(rules))
        return facts->is_stopping ? STEP_WAIT : step_at(rules, facts, rules->retry_ms, STEP_RECALL);
    note_return(rules, facts);
    rules->is_stopping = facts->is_stopping;
    if (facts->is_stopping)
        stop_outside_trial(rules);
    if (facts->is_stopping || rules->phase == PHASE_DONE || !is_open(&rules->plan))
        return STEP_WAIT;
    if (rules->plan.needs_list && rules->plan.state == TRIAL_PLAN_RUNNING)
        return step_at(rules, facts, rules->retry_ms, STEP_LOCATE);
    return rules->phase == PHASE_READY ? next_when_ready(rules, facts) : next_at_call(rules, facts);
}

void trial_rules_finish(struct trial_rules *rules, const struct trial_outcome *outcome)
{
    switch (outcome->step) {
    case STEP_WAIT:
        break;
    case STEP_RUN_HEALTH:
    case STEP_CONNECT:
        if (!outcome->is_interrupted)
            (outcome->step == STEP_RUN_HEALTH ? finish_health : finish_connect)(rules, outcome);
        break;
    case STEP_CHECK_EDITS:
        finish_check_edits(rules, outcome);
        break;
    case STEP_RECALL:
        finish_recall(rules, outcome);
        break;
    case STEP_LOCATE:
        finish_locate(rules, outcome);
        break;
    case STEP_ANNOUNCE:
        finish_announce(rules, outcome);
        break;
    case STEP_CONFIRM:
        (rules->phase == PHASE_HEALTHY ? finish_first_confirm : finish_second_confirm)(rules,
                                                                                       outcome);
        break;
    case STEP_BUILD:
        finish_build(rules, outcome);
        break;
    case STEP_DISCARD:
        finish_discard(rules);
        break;
    case STEP_SWITCH:
        finish_switch(rules, outcome);
        break;
    case STEP_FOLLOW:
        finish_follow(rules, outcome);
        break;
    case STEP_KEEP:
    case STEP_REVERT:
        finish_trial(rules, outcome);
        break;
    }
}

enum trial_answer trial_rules_answer(const struct trial_rules *rules)
{
    const struct trial_plan *plan = &rules->plan;
    if (trial_rules_failure(rules) != FAILURE_NONE)
        return ANSWER_FAIL;
    if (!rules->has_event || must_recall(rules))
        return ANSWER_NONE;
    bool is_done = plan->state == TRIAL_PLAN_CALLING
                       ? rules->phase == PHASE_READY
                       : rules->phase == PHASE_TRYING && rules->has_passed;
    return !is_open(plan) || (is_joined(rules, plan) && is_done) ? ANSWER_ACKNOWLEDGE : ANSWER_NONE;
}

/* A plan that this machine ignores is answered with a failure, because the publisher would take an
 * acknowledgement to mean that the machine has passed. */
enum trial_failure trial_rules_failure(const struct trial_rules *rules)
{
    const struct trial_plan *plan = &rules->plan;
    if (!is_open(plan))
        return rules->is_ignored ? FAILURE_PLAN_IGNORED : FAILURE_NONE;
    if (must_recall(rules) || !is_joined(rules, plan))
        return FAILURE_NONE;
    if (rules->failure != FAILURE_NONE)
        return rules->failure;
    if (plan->state == TRIAL_PLAN_CALLING)
        return rules->part.has_update_error ? FAILURE_OF_UPDATE : FAILURE_NONE;
    return (plan->is_admitted || plan->is_listed) && rules->phase < PHASE_READY ? FAILURE_NOT_READY
                                                                                : FAILURE_NONE;
}

/* Returns the answer flags to report if this `sync` process has not become ready for the
 * release. */
static uint64_t flags_of_newcomer(const struct trial_rules *rules)
{
    const struct trial_part *part = &rules->part;
    if (rules->plan.state == TRIAL_PLAN_CALLING && trial_rules_answer(rules) == ANSWER_NONE)
        return part->inherited | RELEASE_ANSWER_CHECKING;
    return part->inherited != 0 ? part->inherited | part->back | RELEASE_ANSWER_GONE : 0;
}

uint64_t trial_rules_flags(const struct trial_rules *rules)
{
    const struct trial_part *part = &rules->part;
    if (!part->is_asked || must_recall(rules))
        return 0;
    if (!part->was_ready)
        return flags_of_newcomer(rules);
    uint64_t left = RELEASE_ANSWER_LEFT | (part->was_healthy ? 0 : RELEASE_ANSWER_UNPROVEN);
    if (part->has_switched)
        return RELEASE_ANSWER_SWITCHING | part->back | (part->has_left ? left : 0) |
               (rules->is_stopping ? RELEASE_ANSWER_GONE : 0);
    if (rules->failure == FAILURE_NONE && rules->phase >= PHASE_BUILT && rules->has_checked_edits)
        return RELEASE_ANSWER_SWITCHING;
    bool is_gone = rules->failure == FAILURE_STOPPED || rules->failure == FAILURE_CUT_OFF ||
                   rules->failure == FAILURE_WITHDRAWN || rules->failure == FAILURE_EDITED;
    return RELEASE_ANSWER_UNSWITCHED | part->effect | (is_gone ? RELEASE_ANSWER_GONE : 0);
}

bool trial_rules_interrupts(const struct trial_rules *rules, const struct trial_plan *plan)
{
    return rules->phase == PHASE_TRYING &&
           (plan->state != TRIAL_PLAN_PROMOTED || !is_joined(rules, plan)) &&
           !is_joined_and_open(rules, plan) && is_joined_and_open(rules, &rules->plan);
}

bool trial_rules_allows_update(const struct trial_rules *rules, const struct trial_facts *facts)
{
    bool is_before_promotion =
        facts->history == rules->promoted_history && facts->id < rules->promoted_id;
    return !has_candidate(rules) && !is_before_promotion;
}
