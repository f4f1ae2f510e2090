#include "delivery/release/release_rules.h"

#include "common/text.h"
#include "common/utf8.h"
#include "delivery/release/release_admission.h"
#include "protocol/tables/consumer_listing.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

/* One look at the answers to the plan that this publisher has written. */
struct view {
    const struct release_plan *plan;
    const struct release_facts *facts;
    const struct release_report **reports; /* of each machine of the plan; may be NULL */
    struct release_tally tally;
    bool is_late;
};

static void view_close(struct view *view)
{
    bytes_free((void *)view->reports);
}

static enum release_standing standing_of(const struct view *view, size_t slot)
{
    return release_rules_standing_of(view->plan, &view->plan->members[slot], view->reports[slot]);
}

static bool says(const struct view *view, size_t slot, uint64_t answers)
{
    return view->reports[slot] != NULL && (view->reports[slot]->answers & answers) != 0;
}

/* ---- actions --------------------------------------------------------------------------------- */

static void stop(struct release_action *action, enum release_outcome outcome)
{
    action->step = RELEASE_STOP;
    action->outcome = outcome;
}

static struct release_plan *write_plan(struct release_action *action,
                                       const struct release_plan *plan)
{
    action->step = RELEASE_WRITE_PLAN;
    release_plan_copy(&action->plan, plan);
    return &action->plan;
}

__attribute__((format(printf, 4, 5))) static void write_abort(struct release_action *action,
                                                              const struct release_plan *plan,
                                                              enum release_cause cause,
                                                              const char *format, ...)
{
    struct release_plan *next = write_plan(action, plan);
    va_list arguments;
    next->state = RELEASE_ABORTED;
    next->cause = cause;
    next->has_passed = false;
    va_start(arguments, format);
    vsnprintf(next->reason, sizeof next->reason, format, arguments);
    va_end(arguments);
    /* JSON would replace a truncated character by a longer one, which no longer fits. */
    size_t size = 0, step;
    while ((step = utf8_first_size(SPAN_TEXT(next->reason + size))) > 0)
        size += step;
    next->reason[size] = '\0';
}

static void abort_for_change(struct release_action *action, const struct release_plan *plan)
{
    write_abort(action, plan, RELEASE_CAUSE_CHANGED, "the prefix was changed after change %" PRIu64,
                plan->base);
}

/* Without its members, the plan takes little of the put that it shares with the changes. */
static void promote(struct release_action *action, const struct release_plan *plan)
{
    action->step = RELEASE_PROMOTE;
    action->checks_prefix = true;
    action->plan = *plan;
    action->plan.state = RELEASE_PROMOTED;
    action->plan.members = NULL;
    action->plan.ranges = NULL;
    action->plan.member_count = action->plan.list_count = action->plan.last_place = 0;
}

/* ---- admitting ------------------------------------------------------------------------------- */

/* A member that has not even begun to switch in all that time has fallen silent. */
static enum release_role role_of(const struct view *view, size_t slot)
{
    enum release_role role = view->plan->members[slot].role;
    enum release_standing standing = standing_of(view, slot);
    if (standing == RELEASE_MACHINE_UNAFFECTED)
        return RELEASE_ROLE_UNAFFECTED;
    if (standing == RELEASE_MACHINE_LEFT)
        return RELEASE_ROLE_LEFT;
    if (role == RELEASE_ROLE_WAITING || role == RELEASE_ROLE_DROPPED)
        return standing == RELEASE_MACHINE_DROPPED ? RELEASE_ROLE_DROPPED : role;
    bool is_stuck = standing == RELEASE_MACHINE_TRYING && view->is_late && view->plan->asks &&
                    says(view, slot, RELEASE_ANSWER_UNSWITCHED);
    return standing == RELEASE_MACHINE_DROPPED || is_stuck ? RELEASE_ROLE_WITHDRAWN
                                                           : RELEASE_ROLE_ADMITTED;
}

static struct release_plan *write_roles(const struct view *view, struct release_action *action)
{
    struct release_plan *next = write_plan(action, view->plan);
    for (size_t i = 0; i < next->member_count; i++)
        next->members[i].role = role_of(view, i);
    return next;
}

static bool lacks_canary(const struct release_plan *plan)
{
    return plan->survey == RELEASE_SURVEY_DONE &&
           release_plan_count(plan, RELEASE_ROLE_ADMITTED) == 0 &&
           release_plan_current_stage(plan).kind != RELEASE_STAGE_APPROVE;
}

static void begin_round(struct release_plan *next)
{
    if (lacks_canary(next))
        release_admission_admit_one(next, NULL);
    else
        release_admission_admit(next);
    next->has_passed = release_plan_awaits_approval(next) && !next->is_hurried;
}

/* ---- the call -------------------------------------------------------------------------------- */

static bool is_ready(const struct release_plan *plan, const struct release_report *report)
{
    return release_rules_standing(plan, report->name, report) == RELEASE_MACHINE_READY;
}

static bool is_met(const struct view *view, struct span pattern)
{
    for (size_t i = 0; i < view->facts->report_count; i++) {
        const struct release_report *report = &view->facts->reports[i];
        if ((is_ready(view->plan, report) || !release_rules_is_called(view->plan, report->name)) &&
            consumer_listing_matches(pattern, SPAN_TEXT(report->name)))
            return true;
    }
    return false;
}

/* Returns the first pattern still to come that matches no ready machine, or an empty span. */
static struct span find_unmet_pattern(const struct view *view)
{
    struct release_stage stages[RELEASE_STAGES_MAX];
    uint32_t count = release_plan_parse_stages(view->plan->stages, stages);
    for (uint32_t i = view->plan->stage; i < count; i++)
        if (stages[i].kind == RELEASE_STAGE_PATTERN && !is_met(view, stages[i].text))
            return stages[i].text;
    return SPAN("", 0);
}

/* An earlier `sync` that has passed a stage is ready again only after a restart. */
static const char *find_restarted_member(const struct view *view)
{
    const struct release_plan *plan = view->plan;
    uint64_t tolerated =
        release_plan_count(plan, RELEASE_ROLE_ADMITTED) * plan->tolerate_percent / 100;
    for (size_t i = 0; i < plan->member_count; i++)
        if (plan->members[i].stage < plan->stage &&
            standing_of(view, i) == RELEASE_MACHINE_PASSED && view->reports[i]->answers == 0 &&
            tolerated-- == 0)
            return plan->members[i].name;
    return NULL;
}

static void end_call(const struct view *view, struct release_action *action)
{
    const struct release_plan *plan = view->plan;
    struct release_plan *next = write_plan(action, plan);
    next->member_count = 0;
    next->is_ordered = true;
    next->asks = false;
    for (size_t i = 0; i < plan->member_count; i++)
        if (!release_rules_is_called(plan, plan->members[i].name))
            *release_plan_add_member(next, SPAN("", 0), 0) = plan->members[i];
    for (size_t i = 0; i < view->facts->report_count; i++) {
        const struct release_report *report = &view->facts->reports[i];
        next->asks |= report->answers != 0;
        if (is_ready(plan, report))
            release_plan_add_member(next, SPAN_TEXT(report->name), 0);
    }
    release_plan_sort_members(next);
    next->state = RELEASE_RUNNING;
    next->stage = plan->stage > 0 ? plan->stage : 1;
    if (plan->stage == 0)
        begin_round(next);
    else
        release_admission_assign(next);
    if (plan->list_count > 0)
        release_admission_place(next);
    action->writes_lists = next->last_place > plan->last_place;
}

static void call(struct release_run *run, const struct view *view, struct release_action *action)
{
    const struct release_plan *plan = view->plan;
    const struct release_tally *tally = &view->tally;
    struct span unmet = find_unmet_pattern(view);
    const char *restarted = find_restarted_member(view);
    uint64_t expected = max_u64(plan->expect, 1), now_ms = view->facts->now_ms;
    uint64_t ready = tally->passed + release_plan_count(plan, RELEASE_ROLE_ADMITTED) +
                     release_plan_count(plan, RELEASE_ROLE_UNAFFECTED);
    if (tally->passed + tally->failed + tally->checking > run->answers) {
        run->answers = tally->passed + tally->failed + tally->checking;
        run->answered_ms = now_ms;
    }
    bool is_quiet = now_ms >= run->answered_ms + RELEASE_QUIET_MS && tally->checking == 0;
    if (restarted != NULL) {
        write_abort(action, plan, RELEASE_CAUSE_FAILED,
                    "%s was restarted, and no longer runs the release", restarted);
    } else if (ready >= expected && unmet.size == 0) {
        if (tally->silent == 0 || is_quiet || view->is_late)
            end_call(view, action);
    } else if (view->is_late && ready < expected) {
        write_abort(action, plan, RELEASE_CAUSE_TOO_FEW,
                    "too few machines are ready: %" PRIu64 " of the %" PRIu64 " expected", ready,
                    expected);
    } else if (view->is_late) {
        write_abort(action, plan, RELEASE_CAUSE_TOO_FEW, "no ready machine matches %.*s",
                    (int)unmet.size, (const char *)unmet.data);
    }
}

/* ---- the survey ------------------------------------------------------------------------------ */

/* Without any trial, only the word of every known machine allows a promotion. */
static bool abort_if_untested(const struct view *view, struct release_action *action)
{
    uint64_t unknown = 0;
    for (size_t i = 0; i < view->facts->report_count; i++) {
        const struct release_report *report = &view->facts->reports[i];
        unknown +=
            release_rules_standing(view->plan, report->name, report) != RELEASE_MACHINE_UNAFFECTED;
    }
    if (view->tally.unaffected == 0)
        write_abort(action, view->plan, RELEASE_CAUSE_SHRUNK, "no machine of stage %u remains",
                    view->plan->stage);
    else if (unknown > 0)
        write_abort(action, view->plan, RELEASE_CAUSE_UNTESTED,
                    "no machine has tried the change: it does not affect %" PRIu64 ", and %" PRIu64
                    " could not say whether it affects them",
                    view->tally.unaffected, unknown);
    return action->step != RELEASE_WAIT;
}

static void run_survey(const struct view *view, struct release_action *action)
{
    bool *is_affected = bytes_zeroed(view->plan->member_count + 1, sizeof *is_affected);
    uint64_t affected = 0, pending = 0;
    for (size_t i = 0; i < view->plan->member_count; i++) {
        if (standing_of(view, i) != RELEASE_MACHINE_WAITING)
            continue;
        is_affected[i] = says(view, i, RELEASE_ANSWER_AFFECTED);
        affected += is_affected[i];
        pending += !is_affected[i] && says(view, i, RELEASE_ANSWER_UNSWITCHED);
    }
    if ((pending == 0 || view->is_late) && (affected > 0 || !abort_if_untested(view, action))) {
        struct release_plan *next = write_roles(view, action);
        next->survey = RELEASE_SURVEY_DONE;
        release_admission_admit_one(next, is_affected);
    }
    bytes_free(is_affected);
}

/* ---- the stages ------------------------------------------------------------------------------ */

/* The share is of the whole stage, or it would matter in which round a broken machine has its turn.
 * No round begins unless a member has passed. */
static uint64_t count_tolerated(const struct view *view)
{
    const struct release_plan *plan = view->plan;
    uint64_t size = view->tally.total;
    if (plan->survey == RELEASE_SURVEY_OPEN)
        return 0;
    for (size_t i = 0; i < plan->member_count && !plan->is_hurried; i++)
        size += release_plan_is_due(plan, &plan->members[i]) &&
                standing_of(view, i) == RELEASE_MACHINE_WAITING;
    return min_u64(size * plan->tolerate_percent / 100, sub_or_zero(view->tally.total, 1));
}

static bool has_lost_pattern(const struct view *view)
{
    const struct release_plan *plan = view->plan;
    uint64_t added = 0, lost = 0;
    for (size_t i = 0; i < plan->member_count; i++) {
        enum release_standing standing = standing_of(view, i);
        if (plan->members[i].stage != plan->stage)
            continue;
        added++;
        lost += standing == RELEASE_MACHINE_DROPPED || standing == RELEASE_MACHINE_LEFT;
    }
    return release_plan_current_stage(plan).kind == RELEASE_STAGE_PATTERN && added > 0 &&
           lost == added;
}

/* Machines that are replaced while a release waits for a person say nothing about the change. */
static bool abort_if_shrunk(const struct view *view, struct release_action *action)
{
    const struct release_plan *plan = view->plan;
    const struct release_tally *tally = &view->tally;
    struct span stage = release_plan_current_stage(plan).text;
    bool needs_queue = !plan->is_hurried && !release_plan_awaits_approval(plan);
    if (tally->left > 1 && tally->left * 10 > tally->total + tally->left)
        write_abort(action, plan, RELEASE_CAUSE_SHRUNK,
                    "%" PRIu64 " of %" PRIu64 " machines have signed off on the new version",
                    tally->left, tally->total + tally->left);
    else if ((tally->left > 0 && tally->total == 0) || has_lost_pattern(view))
        write_abort(action, plan, RELEASE_CAUSE_SHRUNK, "no machine of stage %u (%.*s) remains",
                    plan->stage, (int)stage.size, (const char *)stage.data);
    else if (needs_queue && tally->dropped > 2 && tally->dropped * 3 > plan->member_count)
        write_abort(action, plan, RELEASE_CAUSE_SHRUNK,
                    "%" PRIu64 " of the %zu ready machines have dropped out", tally->dropped,
                    plan->member_count);
    return action->step != RELEASE_WAIT;
}

/* The machine may be switching at this moment. Its place is therefore filled only by the next plan,
 * for which its report is read again. */
static bool withdraw(const struct view *view, struct release_action *action)
{
    for (size_t i = 0; i < view->plan->member_count; i++)
        if (view->plan->members[i].role == RELEASE_ROLE_ADMITTED &&
            role_of(view, i) == RELEASE_ROLE_WITHDRAWN) {
            release_admission_assign(write_roles(view, action));
            return true;
        }
    return false;
}

/* Silence that is tolerated must not let rounds overlap. */
static bool is_round_busy(const struct view *view)
{
    for (size_t i = 0; view->plan->at_once > 0 && !view->is_late && i < view->plan->member_count;
         i++)
        if (standing_of(view, i) == RELEASE_MACHINE_TRYING && view->reports[i] != NULL &&
            !view->reports[i]->is_silent)
            return true;
    return false;
}

static void pass_stage(const struct view *view, struct release_action *action)
{
    const struct release_plan *plan = view->plan;
    struct release_stage stages[RELEASE_STAGES_MAX];
    bool is_held = !plan->is_hurried && release_plan_awaits_approval(plan);
    if (!is_held && !plan->is_hurried &&
        plan->stage < release_plan_parse_stages(plan->stages, stages)) {
        struct release_plan *next = write_roles(view, action);
        next->stage++;
        begin_round(next);
    } else if (is_held || plan->no_promote) {
        write_roles(view, action)->has_passed = true;
    } else {
        promote(action, plan);
    }
}

static void pass_round(const struct view *view, struct release_action *action)
{
    const struct release_plan *plan = view->plan;
    bool is_untried =
        view->tally.total == 0 && release_plan_current_stage(plan).kind != RELEASE_STAGE_APPROVE;
    if (release_plan_has_next_round(plan) && (!plan->is_hurried || is_untried))
        begin_round(write_roles(view, action));
    else if (is_untried && plan->survey == RELEASE_SURVEY_NONE && view->tally.unaffected > 0)
        write_roles(view, action)->survey = RELEASE_SURVEY_OPEN;
    else if (is_untried && plan->survey == RELEASE_SURVEY_DONE && view->tally.waiting > 0)
        release_admission_admit_one(write_roles(view, action), NULL);
    else if (!is_untried || !abort_if_untested(view, action))
        pass_stage(view, action);
}

static uint64_t patience_s(const struct release_plan *plan)
{
    bool is_baking = plan->state == RELEASE_RUNNING && plan->survey != RELEASE_SURVEY_OPEN;
    return (is_baking ? release_plan_bake_s(plan) : 0) + plan->wait_s;
}

static void run_stage(const struct view *view, struct release_action *action)
{
    const struct release_plan *plan = view->plan;
    const struct release_tally *tally = &view->tally;
    const struct release_report *first = tally->first_failed;
    uint64_t tolerated = count_tolerated(view);
    if (first != NULL && tally->failed > tolerated)
        write_abort(action, plan, RELEASE_CAUSE_FAILED,
                    "%" PRIu64 " of %" PRIu64 " machines failed in stage %u; %s: %s", tally->failed,
                    tally->total, plan->stage, first->name,
                    first->failure != NULL ? first->failure : "no reason was given");
    else if (abort_if_shrunk(view, action) || withdraw(view, action))
        return;
    else if (plan->survey == RELEASE_SURVEY_OPEN)
        run_survey(view, action);
    else if (tally->failed + tally->silent <= tolerated && !is_round_busy(view))
        pass_round(view, action);
    else if (view->is_late)
        write_abort(action, plan, RELEASE_CAUSE_SILENT,
                    "%" PRIu64 " of %" PRIu64 " machines did not answer in stage %u within %" PRIu64
                    " s",
                    tally->silent, tally->total, plan->stage, patience_s(plan));
}

/* The name of a member may expire before the next plan records its last answer. Writing one now
 * would restart the bake. */
static void remember_answers(struct release_plan *plan, const struct view *view)
{
    for (size_t i = 0; i < plan->member_count; i++) {
        enum release_role role = role_of(view, i);
        if (plan->members[i].role == RELEASE_ROLE_ADMITTED &&
            (role == RELEASE_ROLE_LEFT || role == RELEASE_ROLE_UNAFFECTED))
            plan->members[i].role = role;
    }
}

static void judge_answers(struct release_run *run, const struct release_facts *facts,
                          struct release_action *action)
{
    const struct release_plan *plan = &run->plan;
    SCOPED(view)
    view = {.plan = plan,
            .facts = facts,
            .reports = release_rules_match(plan, facts->reports, facts->report_count),
            .tally = release_rules_tally(plan, facts->reports, facts->report_count),
            .is_late = facts->now_ms >= run->since_ms + patience_s(plan) * 1000};
    remember_answers(&run->plan, &view);
    if (plan->state == RELEASE_CALLING)
        call(run, &view, action);
    else
        run_stage(&view, action);
}

/* The stored plan is this publisher's last write. A change of the prefix also makes machines fail,
 * so it is tested first. */
static void drive(struct release_run *run, const struct release_facts *facts,
                  struct release_action *action)
{
    if (facts->has_prefix_changed)
        abort_for_change(action, &run->plan);
    else if (run->plan.range_count > 0)
        write_abort(action, &run->plan, RELEASE_CAUSE_INCOMPLETE,
                    "the lists of its machines are incomplete");
    else if (run->owns_body)
        action->step = RELEASE_WRITE_BODY;
    else if (facts->reports_change == run->change)
        judge_answers(run, facts, action);
}

/* ---- joining a release ----------------------------------------------------------------------- */

static bool stop_if_closed(const struct release_plan *plan, struct release_action *action)
{
    if (plan->state == RELEASE_PROMOTED)
        stop(action, RELEASE_IS_PROMOTED);
    else if (plan->state == RELEASE_ABORTED)
        stop(action, RELEASE_IS_ABORTED);
    return action->step == RELEASE_STOP;
}

static void call_again(struct release_plan *next)
{
    next->state = RELEASE_CALLING;
    next->is_ordered = next->asks = true;
    if (next->survey == RELEASE_SURVEY_OPEN)
        next->survey = RELEASE_SURVEY_NONE;
}

/* Returns true if the stages of this run begin with those that have passed or lead to an approval.
 */
static bool can_continue(const struct release_run *run, const struct release_plan *stored)
{
    struct release_stage old[RELEASE_STAGES_MAX], new[RELEASE_STAGES_MAX];
    uint64_t fixed = max_u64(sub_or_zero(stored->stage, !stored->has_passed),
                             release_plan_last_approval(stored));
    if (release_plan_parse_stages(run->wishes.stages, new) < fixed ||
        release_plan_parse_stages(stored->stages, old) < fixed)
        return false;
    for (uint64_t i = 0; i < fixed; i++)
        if (!span_equal(old[i].text, new[i].text))
            return false;
    return true;
}

static bool has_other_stages(const struct release_run *run)
{
    return run->intent == RELEASE_INTENT_START && strcmp(run->wishes.stages, run->plan.stages) != 0;
}

static void adopt_stages(const struct release_run *run, struct release_plan *next)
{
    struct release_stage stages[RELEASE_STAGES_MAX];
    memcpy(next->stages, run->wishes.stages, sizeof next->stages);
    next->stage = (uint32_t)min_u64(next->stage, release_plan_parse_stages(next->stages, stages));
    for (size_t i = 0; i < next->member_count; i++) {
        struct release_member *member = &next->members[i];
        member->stage = member->role == RELEASE_ROLE_WAITING
                            ? 0
                            : (uint32_t)min_u64(member->stage, next->stage);
    }
    call_again(next);
}

/* Answers to the stored plan may be old, so the plan is written again and the stage is repeated. */
static struct release_plan *repeat_stage(const struct release_run *run,
                                         struct release_action *action)
{
    struct release_plan *next = write_plan(action, &run->plan);
    next->has_passed = false;
    next->is_hurried = run->intent == RELEASE_INTENT_PROMOTE;
    next->no_promote = run->no_promote;
    return next;
}

static void resume(const struct release_run *run, struct release_action *action)
{
    const struct release_wishes *wishes = &run->wishes;
    struct release_plan *next = repeat_stage(run, action);
    if (run->intent == RELEASE_INTENT_APPROVE && release_plan_awaits_approval(next)) {
        next->approved = next->stage;
        call_again(next);
    }
    if (has_other_stages(run))
        adopt_stages(run, next);
    if (wishes->at_once > 0) {
        next->at_once = wishes->at_once;
        next->is_at_once_percent = wishes->is_at_once_percent;
    }
    if ((wishes->at_once > 0 && !next->is_ordered) ||
        (wishes->include_unhealthy && !next->include_unhealthy))
        call_again(next);
    next->include_unhealthy |= wishes->include_unhealthy;
}

static void take_over(struct release_run *run, const struct release_facts *facts,
                      struct release_action *action)
{
    run->has_joined = true;
    release_plan_copy(&run->plan, facts->plan);
    if (stop_if_closed(&run->plan, action))
        return;
    if (run->plan.history != facts->history)
        stop(action, RELEASE_IS_VOID);
    else if (facts->has_prefix_changed)
        abort_for_change(action, &run->plan);
    else if (!facts->is_body_complete)
        write_abort(action, &run->plan, RELEASE_CAUSE_INCOMPLETE,
                    "the publisher had not stored all changes");
    else if (has_other_stages(run) && !can_continue(run, &run->plan))
        stop(action, RELEASE_HAS_OTHER_STAGES);
    else if (run->intent == RELEASE_INTENT_APPROVE && run->plan.approved == 0 &&
             !release_plan_awaits_approval(&run->plan))
        stop(action, RELEASE_NEEDS_NO_APPROVAL);
    else
        resume(run, action);
}

static void supersede(const struct release_run *run, const struct release_plan *stored,
                      struct release_action *action)
{
    if (run->is_empty)
        write_abort(action, stored, RELEASE_CAUSE_REQUEST,
                    "a later publish wanted the prefix to stay as it is");
    else
        write_abort(action, stored, RELEASE_CAUSE_REQUEST, "release %s took its place",
                    run->plan.id);
    action->step = RELEASE_SUPERSEDE;
}

static void start(struct release_run *run, const struct release_facts *facts,
                  struct release_action *action)
{
    const struct release_plan *subject = release_rules_subject(run, facts->plan, facts->history);
    run->no_promote = run->plan.no_promote;
    run->wishes = (struct release_wishes){.at_once = run->plan.at_once,
                                          .is_at_once_percent = run->plan.is_at_once_percent,
                                          .include_unhealthy = run->plan.include_unhealthy};
    memcpy(run->wishes.stages, run->plan.stages, sizeof run->wishes.stages);
    if (subject == NULL && (run->supersedes || run->is_empty))
        supersede(run, facts->plan, action);
    else if (subject == NULL)
        stop(action, RELEASE_IS_OTHER);
    else if (subject != &run->plan)
        take_over(run, facts, action);
    else if (run->plan.history != facts->history)
        stop(action, RELEASE_IS_VOID);
    else if (facts->has_prefix_changed)
        stop(action, RELEASE_IS_OUTDATED);
    else if (run->is_empty)
        stop(action, RELEASE_IS_NEEDLESS);
    else
        call_again(write_plan(action, &run->plan));
}

/* An abort that loses a race tries again, but only for the same release. */
static void request_abort(struct release_run *run, const struct release_facts *facts,
                          struct release_action *action)
{
    memcpy(run->plan.id, facts->plan->id, sizeof run->plan.id);
    if (stop_if_closed(facts->plan, action))
        release_plan_copy(&run->plan, facts->plan);
    else
        write_abort(action, facts->plan, RELEASE_CAUSE_REQUEST, "%s", run->plan.reason);
}

static void join(struct release_run *run, const struct release_facts *facts,
                 struct release_action *action)
{
    if (run->intent == RELEASE_INTENT_START) {
        start(run, facts, action);
    } else if (facts->plan == NULL) {
        stop(action, RELEASE_IS_MISSING);
    } else if (release_rules_subject(run, facts->plan, facts->history) == NULL) {
        stop(action, RELEASE_IS_OTHER);
    } else if (run->intent == RELEASE_INTENT_ABORT) {
        request_abort(run, facts, action);
    } else {
        run->no_promote = run->intent != RELEASE_INTENT_PROMOTE && facts->plan->no_promote;
        take_over(run, facts, action);
    }
}

static void stop_at_pass(const struct release_plan *plan, struct release_action *action)
{
    stop(action, release_plan_awaits_approval(plan) ? RELEASE_AWAITS_APPROVAL : RELEASE_HAS_PASSED);
}

/* Another publisher has written the plan. It ends at an approval, or once all stages have passed
 * with `no_promote`. A run whose first write was too late tries again. */
static void observe(struct release_run *run, const struct release_facts *facts,
                    struct release_action *action)
{
    release_plan_copy(&run->plan, facts->plan);
    if (stop_if_closed(&run->plan, action))
        return;
    if (run->change == 0 && (has_other_stages(run) || run->wishes.at_once > 0 ||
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
        stop(action, RELEASE_IS_VOID);
    else if (facts->plan == NULL)
        stop(action, RELEASE_HAS_EXPIRED);
    else if (strcmp(facts->plan->id, run->plan.id) != 0)
        stop(action, RELEASE_IS_OTHER);
    else if (facts->plan_change != run->change)
        observe(run, facts, action);
    else if (run->plan.has_passed)
        stop_at_pass(&run->plan, action);
    else
        drive(run, facts, action);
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
}

void release_rules_done(struct release_run *run, const struct release_action *action,
                        uint64_t change, uint64_t now_ms)
{
    if (action->step == RELEASE_SUPERSEDE)
        return;
    run->owns_body = !run->has_joined && run->intent == RELEASE_INTENT_START;
    run->has_joined = true;
    run->since_ms = run->answered_ms = now_ms;
    run->answers = 0;
    if (action->step == RELEASE_WRITE_BODY)
        return;
    release_plan_copy(&run->plan, &action->plan);
    run->change = change;
}

void release_rules_reject(const struct release_run *run, const char *reason,
                          struct release_action *action)
{
    release_plan_close(&action->plan);
    *action = (struct release_action){.plan_change = run->change};
    write_abort(action, &run->plan, RELEASE_CAUSE_REJECTED, "%s", reason);
}
