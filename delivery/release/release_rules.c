#include "delivery/release/release_rules.h"

#include "delivery/release/release_stages.h"

#include <assert.h>
#include <inttypes.h>

static void stop(struct release_action *action, enum release_outcome outcome)
{
    action->step = RELEASE_STEP_STOP;
    action->outcome = outcome;
}

static void abort_for_change(struct release_action *action, const struct release_plan *plan,
                             const char *key)
{
    bool has_key = key != NULL && key[0] != '\0';
    release_action_abort(action, plan, RELEASE_CAUSE_CHANGED,
                         "the prefix was changed after change %" PRIu64 "%s%s", plan->base,
                         has_key ? ", at the key " : "", has_key ? key : "");
}

/* Decides the next step when the stored plan is this publisher's last write. Checks for a change of
 * the prefix before evaluating the machines' answers. Such a change also makes machines fail, and
 * the abort should name the change as the real cause. */
static void drive(struct release_run *run, const struct release_facts *facts,
                  struct release_action *action)
{
    if (facts->has_prefix_changed)
        abort_for_change(action, &run->plan, facts->changed_key);
    else if (run->plan.range_count > 0)
        release_action_abort(action, &run->plan, RELEASE_CAUSE_INCOMPLETE,
                             "the lists of its machines are incomplete");
    else if (run->owns_body)
        action->step = RELEASE_STEP_WRITE_BODY;
    else if (facts->reports_change == run->change)
        release_stages_judge(run, facts, action);
}

/* ---- joining a release ----------------------------------------------------------------------- */

static bool stop_if_closed(const struct release_plan *plan, struct release_action *action)
{
    if (plan->state == RELEASE_STATE_PROMOTED)
        stop(action, RELEASE_OUTCOME_PROMOTED);
    else if (plan->state == RELEASE_STATE_ABORTED)
        stop(action, RELEASE_OUTCOME_ABORTED);
    return action->step == RELEASE_STEP_STOP;
}

static void call_again(struct release_plan *next)
{
    next->state = RELEASE_STATE_CALLING;
    next->is_ordered = next->asks = true;
    if (next->survey == RELEASE_SURVEY_OPEN)
        next->survey = RELEASE_SURVEY_NONE;
}

/* Returns true if the requested stages are compatible with the stored plan. The stages that have
 * passed, and all stages up to the last `approve`, must be the same in both. */
static bool can_continue(const struct release_run *run, const struct release_plan *stored)
{
    struct release_stage old[RELEASE_STAGES_MAX], new[RELEASE_STAGES_MAX];
    uint64_t fixed = max_u64(sub_or_zero(stored->stage, !stored->has_passed),
                             release_plan_last_approval(stored));
    if (release_plan_parse_stages(run->overrides.stages, new) < fixed ||
        release_plan_parse_stages(stored->stages, old) < fixed)
        return false;
    for (uint64_t i = 0; i < fixed; i++)
        if (!span_equal(old[i].text, new[i].text))
            return false;
    return true;
}

static bool has_other_stages(const struct release_run *run)
{
    return run->intent == RELEASE_INTENT_START &&
           strcmp(run->overrides.stages, run->plan.stages) != 0;
}

static void adopt_stages(const struct release_run *run, struct release_plan *next)
{
    struct release_stage stages[RELEASE_STAGES_MAX];
    memcpy(next->stages, run->overrides.stages, sizeof next->stages);
    next->stage = (uint32_t)min_u64(next->stage, release_plan_parse_stages(next->stages, stages));
    for (size_t i = 0; i < next->machine_count; i++) {
        struct release_machine *machine = &next->machines[i];
        machine->stage = machine->role == RELEASE_ROLE_WAITING
                             ? 0
                             : (uint32_t)min_u64(machine->stage, next->stage);
    }
    call_again(next);
}

/* Repeats the current stage by writing the plan again, because the machines' answers to the stored
 * plan may be out of date. */
static struct release_plan *repeat_stage(const struct release_run *run,
                                         struct release_action *action)
{
    struct release_plan *next = release_action_write(action, &run->plan);
    next->has_passed = false;
    next->skips_to_promotion = run->intent == RELEASE_INTENT_PROMOTE;
    next->no_promote = run->no_promote;
    return next;
}

static void resume(const struct release_run *run, struct release_action *action)
{
    const struct resume_overrides *overrides = &run->overrides;
    struct release_plan *next = repeat_stage(run, action);
    if (run->intent == RELEASE_INTENT_APPROVE && release_plan_awaits_approval(next)) {
        next->approved = next->stage;
        call_again(next);
    }
    if (has_other_stages(run))
        adopt_stages(run, next);
    if (overrides->at_once > 0) {
        next->at_once = overrides->at_once;
        next->is_at_once_percent = overrides->is_at_once_percent;
    }
    if ((overrides->at_once > 0 && !next->is_ordered) ||
        (overrides->include_unhealthy && !next->include_unhealthy))
        call_again(next);
    next->include_unhealthy |= overrides->include_unhealthy;
}

static void take_over(struct release_run *run, const struct release_facts *facts,
                      struct release_action *action)
{
    run->has_joined = true;
    release_plan_copy(&run->plan, facts->plan);
    if (stop_if_closed(&run->plan, action))
        return;
    if (run->plan.history != facts->history)
        stop(action, RELEASE_OUTCOME_VOID);
    else if (facts->has_prefix_changed)
        abort_for_change(action, &run->plan, facts->changed_key);
    else if (!facts->is_body_complete)
        release_action_abort(action, &run->plan, RELEASE_CAUSE_INCOMPLETE,
                             "the publisher had not stored all changes");
    else if (has_other_stages(run) && !can_continue(run, &run->plan))
        stop(action, RELEASE_OUTCOME_OTHER_STAGES);
    else if (run->intent == RELEASE_INTENT_APPROVE && run->plan.approved == 0 &&
             !release_plan_awaits_approval(&run->plan))
        stop(action, RELEASE_OUTCOME_NEEDS_NO_APPROVAL);
    else
        resume(run, action);
}

static void supersede(const struct release_run *run, const struct release_plan *stored,
                      struct release_action *action)
{
    if (run->is_empty)
        release_action_abort(action, stored, RELEASE_CAUSE_REQUEST,
                             "a later publish wanted the prefix to stay as it is");
    else
        release_action_abort(action, stored, RELEASE_CAUSE_REQUEST, "release %s took its place",
                             run->plan.id);
    action->step = RELEASE_STEP_SUPERSEDE;
}

static void start(struct release_run *run, const struct release_facts *facts,
                  struct release_action *action)
{
    const struct release_plan *subject = release_rules_subject(run, facts->plan, facts->history);
    run->no_promote = run->plan.no_promote;
    run->overrides = (struct resume_overrides){.at_once = run->plan.at_once,
                                               .is_at_once_percent = run->plan.is_at_once_percent,
                                               .include_unhealthy = run->plan.include_unhealthy};
    memcpy(run->overrides.stages, run->plan.stages, sizeof run->overrides.stages);
    if (subject == NULL && (run->supersedes || run->is_empty))
        supersede(run, facts->plan, action);
    else if (subject == NULL)
        stop(action, RELEASE_OUTCOME_OTHER);
    else if (subject != &run->plan)
        take_over(run, facts, action);
    else if (run->plan.history != facts->history)
        stop(action, RELEASE_OUTCOME_VOID);
    else if (facts->has_prefix_changed)
        stop(action, RELEASE_OUTCOME_OUTDATED);
    else if (run->is_empty)
        stop(action, RELEASE_OUTCOME_NEEDLESS);
    else
        call_again(release_action_write(action, &run->plan));
}

/* Aborts the stored release. Its id is recorded, so that a retry after a conflict cannot abort a
 * different release. */
static void request_abort(struct release_run *run, const struct release_facts *facts,
                          struct release_action *action)
{
    memcpy(run->plan.id, facts->plan->id, sizeof run->plan.id);
    if (stop_if_closed(facts->plan, action))
        release_plan_copy(&run->plan, facts->plan);
    else
        release_action_abort(action, facts->plan, RELEASE_CAUSE_REQUEST, "%s", run->plan.reason);
}

static void join(struct release_run *run, const struct release_facts *facts,
                 struct release_action *action)
{
    if (run->intent == RELEASE_INTENT_START) {
        start(run, facts, action);
    } else if (facts->plan == NULL) {
        stop(action, RELEASE_OUTCOME_MISSING);
    } else if (release_rules_subject(run, facts->plan, facts->history) == NULL) {
        stop(action, RELEASE_OUTCOME_OTHER);
    } else if (run->intent == RELEASE_INTENT_ABORT) {
        request_abort(run, facts, action);
    } else {
        run->no_promote = run->intent != RELEASE_INTENT_PROMOTE && facts->plan->no_promote;
        take_over(run, facts, action);
    }
}

static void stop_at_pass(const struct release_plan *plan, struct release_action *action)
{
    stop(action, release_plan_awaits_approval(plan) ? RELEASE_OUTCOME_AWAITS_APPROVAL
                                                    : RELEASE_OUTCOME_PASSED);
}

/* Handles a plan that another publisher has written. We wait until the other publisher ends the
 * release or pauses it. It pauses at an `approve` stage, or after the last stage if `no_promote` is
 * set. If our first write of the plan lost a race, and we have an approval or new options to apply,
 * we try again to take over instead of waiting. */
static void observe(struct release_run *run, const struct release_facts *facts,
                    struct release_action *action)
{
    release_plan_copy(&run->plan, facts->plan);
    if (stop_if_closed(&run->plan, action))
        return;
    if (run->change == 0 && (has_other_stages(run) || run->overrides.at_once > 0 ||
                             run->intent == RELEASE_INTENT_APPROVE)) {
        take_over(run, facts, action);
        return;
    }
    if (!run->plan.has_passed)
        return;
    if (run->no_promote ||
        (release_plan_awaits_approval(&run->plan) && run->intent != RELEASE_INTENT_PROMOTE))
        stop_at_pass(&run->plan, action);
    else
        repeat_stage(run, action);
}

static void follow(struct release_run *run, const struct release_facts *facts,
                   struct release_action *action)
{
    if (run->change != 0 && stop_if_closed(&run->plan, action))
        return;
    if (run->plan.history != facts->history)
        stop(action, RELEASE_OUTCOME_VOID);
    else if (facts->plan == NULL)
        stop(action, RELEASE_OUTCOME_EXPIRED);
    else if (strcmp(facts->plan->id, run->plan.id) != 0)
        stop(action, RELEASE_OUTCOME_OTHER);
    else if (facts->plan_change != run->change)
        observe(run, facts, action);
    else if (run->plan.has_passed)
        stop_at_pass(&run->plan, action);
    else
        drive(run, facts, action);
}

/* Replaces an illegal state transition with an abort of the release. Crashing on an assertion
 * instead would leave the machines running the new version until the release expires. */
static void check_transition(const struct release_plan *stored, struct release_action *action)
{
    if (stored == NULL || strcmp(stored->id, action->plan.id) != 0 ||
        release_state_may_follow(stored->state, action->plan.state))
        return;
    assert(release_state_may_follow(stored->state, RELEASE_STATE_ABORTED));
    release_action_abort(action, stored, RELEASE_CAUSE_REJECTED,
                         "internal error: a release that is %s cannot become %s",
                         release_state_name(stored->state), release_state_name(action->plan.state));
}

const struct release_plan *release_rules_subject(const struct release_run *run,
                                                 const struct release_plan *stored,
                                                 uint64_t history)
{
    if (run->has_joined)
        return &run->plan;
    if (run->intent != RELEASE_INTENT_START)
        return stored == NULL || run->plan.id[0] == '\0' || strcmp(run->plan.id, stored->id) == 0
                   ? stored
                   : NULL;
    if (stored == NULL || !release_plan_is_open(stored, history))
        return &run->plan;
    return memcmp(stored->tree, run->plan.tree, HASH_SIZE) == 0 ? stored : NULL;
}

void release_rules_next(struct release_run *run, const struct release_facts *facts,
                        struct release_action *action)
{
    release_plan_close(&action->plan);
    *action = (struct release_action){.plan_change = facts->plan_change};
    if (run->has_joined)
        follow(run, facts, action);
    else
        join(run, facts, action);
    check_transition(facts->plan, action);
}

void release_rules_done(struct release_run *run, const struct release_action *action,
                        uint64_t change, uint64_t now_ms)
{
    if (action->step == RELEASE_STEP_SUPERSEDE)
        return;
    run->owns_body = !run->has_joined && run->intent == RELEASE_INTENT_START;
    run->has_joined = true;
    run->since_ms = run->answered_ms = now_ms;
    run->answers = 0;
    if (action->step == RELEASE_STEP_WRITE_BODY)
        return;
    release_plan_copy(&run->plan, &action->plan);
    run->change = change;
}

void release_rules_reject(const struct release_run *run, const char *reason,
                          struct release_action *action)
{
    release_plan_close(&action->plan);
    *action = (struct release_action){.plan_change = run->change};
    release_action_abort(action, &run->plan, RELEASE_CAUSE_REJECTED, "%s", reason);
}
