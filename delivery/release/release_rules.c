#include "delivery/release/release_rules.h"

#include "common/text.h"
#include "common/utf8.h"
#include "protocol/tables/consumer_listing.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

struct candidate {
    uint8_t rank[HASH_SIZE];
    const char *name;
    bool is_member;
};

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
    action->plan.member_count = 0;
}

/* ---- the call -------------------------------------------------------------------------------- */

static int compare_ranks(const void *one, const void *other)
{
    return memcmp(one, other, HASH_SIZE);
}

static size_t rank_ready(const struct release_plan *plan, const struct release_facts *facts,
                         struct candidate *candidates)
{
    size_t count = 0;
    for (size_t i = 0; i < facts->report_count; i++) {
        struct sha256_state state;
        if (facts->reports[i].state != ROLLOUT_HAS)
            continue;
        candidates[count].name = facts->reports[i].name;
        sha256_begin(&state);
        sha256_add(&state, SPAN_TEXT(plan->id));
        sha256_add(&state, SPAN_TEXT(facts->reports[i].name));
        sha256_end(&state, candidates[count++].rank);
    }
    qsort(candidates, count, sizeof *candidates, compare_ranks);
    return count;
}

static bool wants(const struct release_stage *stage, const char *name, size_t members, size_t ready)
{
    if (stage->kind == RELEASE_STAGE_PATTERN)
        return consumer_listing_matches(stage->text, SPAN_TEXT(name));
    return members < (stage->kind == RELEASE_STAGE_COUNT ? stage->amount
                                                         : (ready * stage->amount + 99) / 100);
}

static void choose_members(struct release_plan *plan, const struct release_facts *facts)
{
    struct release_stage stages[RELEASE_STAGES_MAX];
    uint32_t stage_count = release_plan_parse_stages(plan->stages, stages);
    struct candidate *candidates = bytes_zeroed(facts->report_count, sizeof *candidates);
    size_t ready = rank_ready(plan, facts, candidates);
    for (uint32_t stage = 0; stage < stage_count; stage++)
        for (struct candidate *next = candidates; next < candidates + ready; next++)
            if (!next->is_member && wants(&stages[stage], next->name, plan->member_count, ready)) {
                next->is_member = true;
                release_plan_add_member(plan, SPAN_TEXT(next->name), stage + 1);
            }
    release_plan_sort_members(plan);
    bytes_free(candidates);
}

static bool matches_ready(struct span pattern, const struct release_facts *facts)
{
    for (size_t i = 0; i < facts->report_count; i++)
        if (facts->reports[i].state == ROLLOUT_HAS &&
            consumer_listing_matches(pattern, SPAN_TEXT(facts->reports[i].name)))
            return true;
    return false;
}

/* Returns the first pattern that matches no ready machine, or an empty span. */
static struct span find_unmet_pattern(const struct release_plan *plan,
                                      const struct release_facts *facts)
{
    struct release_stage stages[RELEASE_STAGES_MAX];
    uint32_t count = release_plan_parse_stages(plan->stages, stages);
    for (uint32_t i = 0; i < count; i++)
        if (stages[i].kind == RELEASE_STAGE_PATTERN && !matches_ready(stages[i].text, facts))
            return stages[i].text;
    return SPAN("", 0);
}

static void call(struct release_run *run, const struct release_facts *facts,
                 struct release_action *action)
{
    const struct release_plan *plan = &run->plan;
    struct release_tally tally = release_rules_tally(plan, facts->reports, facts->report_count);
    struct span unmet = find_unmet_pattern(plan, facts);
    uint64_t expected = max_u64(plan->expect, 1);
    if (tally.passed + tally.failed > run->answers) {
        run->answers = tally.passed + tally.failed;
        run->answered_ms = facts->now_ms;
    }
    bool is_late = facts->now_ms >= run->since_ms + plan->wait_s * 1000;
    bool is_quiet = facts->now_ms >= run->answered_ms + RELEASE_QUIET_MS;
    if (tally.passed >= expected && unmet.size == 0) {
        if (tally.silent > 0 && !is_quiet && !is_late)
            return;
        struct release_plan *next = write_plan(action, plan);
        next->state = RELEASE_RUNNING;
        next->stage = 1;
        choose_members(next, facts);
    } else if (is_late && tally.passed < expected) {
        write_abort(action, plan, RELEASE_CAUSE_TOO_FEW,
                    "too few machines are ready: %" PRIu64 " of the %" PRIu64 " expected",
                    tally.passed, expected);
    } else if (is_late) {
        write_abort(action, plan, RELEASE_CAUSE_TOO_FEW, "no ready machine matches %.*s",
                    (int)unmet.size, (const char *)unmet.data);
    }
}

/* ---- the stages ------------------------------------------------------------------------------ */

static void pass_stage(const struct release_plan *plan, struct release_action *action)
{
    struct release_stage stages[RELEASE_STAGES_MAX];
    if (!plan->is_hurried && plan->stage < release_plan_parse_stages(plan->stages, stages))
        write_plan(action, plan)->stage++;
    else if (plan->no_promote)
        write_plan(action, plan)->has_passed = true;
    else
        promote(action, plan);
}

static void run_stage(const struct release_run *run, const struct release_facts *facts,
                      struct release_action *action)
{
    const struct release_plan *plan = &run->plan;
    struct release_tally tally = release_rules_tally(plan, facts->reports, facts->report_count);
    const struct release_report *first = tally.first_failed;
    uint64_t tolerated = tally.total * plan->tolerate_percent / 100;
    uint64_t patience_s = release_plan_bake_s(plan) + plan->wait_s;
    if (first != NULL && tally.failed > tolerated)
        write_abort(action, plan, RELEASE_CAUSE_FAILED,
                    "%" PRIu64 " of %" PRIu64 " machines failed in stage %u; %s: %s", tally.failed,
                    tally.total, plan->stage, first->name,
                    first->failure != NULL ? first->failure : "no reason was given");
    else if (tally.failed + tally.silent <= tolerated)
        pass_stage(plan, action);
    else if (facts->now_ms >= run->since_ms + patience_s * 1000)
        write_abort(action, plan, RELEASE_CAUSE_SILENT,
                    "%" PRIu64 " of %" PRIu64 " machines did not answer in stage %u within %" PRIu64
                    " s",
                    tally.silent, tally.total, plan->stage, patience_s);
}

/* The stored plan is this publisher's last write. A change of the prefix also makes machines fail,
 * so it is tested first. */
static void drive(struct release_run *run, const struct release_facts *facts,
                  struct release_action *action)
{
    struct release_facts current = *facts;
    if (facts->reports_change != run->change)
        current.report_count = 0;
    if (facts->has_prefix_changed)
        abort_for_change(action, &run->plan);
    else if (run->owns_body)
        action->step = RELEASE_WRITE_BODY;
    else if (run->plan.state == RELEASE_CALLING)
        call(run, &current, action);
    else
        run_stage(run, &current, action);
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

/* Answers to the stored plan may be old, so the plan is written again and the stage is repeated. */
static void repeat_stage(const struct release_run *run, struct release_action *action)
{
    struct release_plan *next = write_plan(action, &run->plan);
    next->has_passed = false;
    next->is_hurried = run->intent == RELEASE_INTENT_PROMOTE;
    next->no_promote = run->no_promote;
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
    else
        repeat_stage(run, action);
}

static void start(struct release_run *run, const struct release_facts *facts,
                  struct release_action *action)
{
    const struct release_plan *subject = release_rules_subject(run, facts->plan, facts->history);
    run->no_promote = run->plan.no_promote;
    if (subject == NULL)
        stop(action, RELEASE_IS_OTHER);
    else if (subject != &run->plan)
        take_over(run, facts, action);
    else if (run->plan.history != facts->history)
        stop(action, RELEASE_IS_VOID);
    else if (facts->has_prefix_changed)
        stop(action, RELEASE_IS_OUTDATED);
    else
        write_plan(action, &run->plan);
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
        run->no_promote = run->intent == RELEASE_INTENT_RESUME && facts->plan->no_promote;
        take_over(run, facts, action);
    }
}

/* Another publisher has written the plan. It ends once all stages have passed with `no_promote`. */
static void observe(struct release_run *run, const struct release_facts *facts,
                    struct release_action *action)
{
    release_plan_copy(&run->plan, facts->plan);
    if (stop_if_closed(&run->plan, action) || !run->plan.has_passed)
        return;
    if (run->no_promote)
        stop(action, RELEASE_HAS_PASSED);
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
        stop(action, RELEASE_HAS_PASSED);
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

struct release_tally release_rules_tally(const struct release_plan *plan,
                                         const struct release_report *reports, size_t count)
{
    bool is_call = plan->stage == 0;
    struct release_tally tally = {.total = is_call ? count : 0};
    for (size_t i = 0; !is_call && i < plan->member_count; i++)
        tally.total += plan->members[i].stage <= plan->stage;
    for (size_t i = 0; i < count; i++) {
        if (!is_call && !release_plan_is_member(plan, reports[i].name))
            continue;
        tally.passed += reports[i].state == ROLLOUT_HAS;
        if (reports[i].state == ROLLOUT_FAILED && tally.failed++ == 0)
            tally.first_failed = &reports[i];
    }
    tally.silent = tally.total - tally.passed - tally.failed;
    return tally;
}
