/* release_publisher_kit.h - a `publish --stages` or a `release` command of release_model_test.c:
 * the process around release_rules.h. Anything can happen between two of its requests. */
#ifndef TESTS_KIT_RELEASE_PUBLISHER_KIT_H
#define TESTS_KIT_RELEASE_PUBLISHER_KIT_H

#include "delivery/release/release_rules.h"
#include "tests/kit/release_writer_kit.h"

enum { SLICES = 2 };

struct publisher {
    bool is_running;
    uint64_t paused_ms;
    enum { READS_REPORTS, READS_FACTS, ACTS, WRITES_LARGE } phase;
    struct release_run run;
    struct release_action action;
    struct release_report reports[MACHINES];
    struct release_facts facts;
    struct release_plan stored; /* with the members from the lists */
    unsigned slices, lists;     /* that it has written */
    struct writer writer;

    /* Only the checks read these. */
    uint64_t acknowledged[MACHINES]; /* the plan that each machine had accepted in `reports` */
    uint64_t written_change, written_ms;
    char stages[RELEASE_STAGES_SIZE]; /* that it was started with */
};

static inline void publisher_close(struct publisher *publisher)
{
    release_plan_close(&publisher->run.plan);
    release_plan_close(&publisher->action.plan);
    release_plan_close(&publisher->stored);
    sights.unfinished_lists += publisher->lists > 0;
    publisher->lists = 0;
    writer_close(&publisher->writer);
    publisher->is_running = false;
}

static inline void publisher_open(struct publisher *publisher, enum release_intent intent)
{
    *publisher = (struct publisher){.is_running = true, .run.intent = intent};
}

/* Returns the plan, whose flags the caller may change. */
static inline struct release_plan *publisher_start(struct publisher *publisher,
                                                   const struct tree *tree, enum harm harm)
{
    CHECK(++world.release_count < RELEASES_MAX);
    world.releases[world.release_count] =
        (struct release){.tree = *tree,
                         .base = head()->files,
                         .result = apply_tree(tree, head()->files),
                         .harm = harm};
    publisher_open(publisher, RELEASE_INTENT_START);
    struct release_plan *plan = &publisher->run.plan;
    *plan = (struct release_plan){.stages = "edge.canary*,50%,100%",
                                  .bake_s = 2,
                                  .wait_s = 10,
                                  .expire_s = 40,
                                  .expect = 1,
                                  .history = head()->history,
                                  .base = head()->id,
                                  .fingerprint = fingerprint_of(head()),
                                  .slices = SLICES,
                                  .list_count = world.has_lists ? LISTS : 0};
    snprintf(plan->id, sizeof plan->id, "%016x", world.release_count);
    save_u32(plan->tree, tree->number);
    return plan;
}

/* ---- reads ----------------------------------------------------------------------------------- */

/* As a node decides it. */
static inline enum rollout_state state_of(const struct report *report, uint64_t change)
{
    uint64_t history = head()->history;
    bool has_failed = report->has_failure && report->failure_history == history;
    bool has_lost = has_failed && state_at(report->failed_at)->plan_change <= report->position;
    if (report->history == history && report->position >= change && !has_lost)
        return ROLLOUT_HAS;
    return has_failed && report->failed_at >= change ? ROLLOUT_FAILED : ROLLOUT_BEHIND;
}

static inline void read_reports(struct publisher *publisher)
{
    struct release_facts *facts = &publisher->facts;
    *facts = (struct release_facts){.reports = publisher->reports,
                                    .reports_change = publisher->run.change};
    for (unsigned i = 0; i < MACHINES; i++) {
        const struct report *row = &world.reports[i];
        enum rollout_state state = state_of(row, facts->reports_change);
        publisher->acknowledged[i] = state == ROLLOUT_HAS ? row->plan_change : 0;
        if (!row->exists)
            continue;
        struct release_report *report = &publisher->reports[facts->report_count++];
        snprintf(report->name, sizeof report->name, "%s", machine_names[i]);
        report->state = state;
        report->failure = row->has_failure ? "failed" : NULL;
        report->answers = row->release == release_of(&publisher->run.plan) ? row->flags : 0;
        report->is_silent = has_bit(world.unheard, i);
    }
}

static inline const struct release_plan *read_plan(struct publisher *publisher)
{
    const struct state *state = head();
    struct release_plan *plan = &publisher->stored;
    if (state->plan == NULL || as_stored(state->plan)->range_count == 0 || !has_open_plan(state))
        return as_stored(state->plan);
    release_plan_copy(plan, as_stored(state->plan));
    for (unsigned i = 0; i < LISTS; i++)
        if (state->lists[i] != NULL)
            release_roster_add_list(plan, bytes_span(state->lists[i]));
    require(release_roster_unpack(plan), "2: the lists do not fit an open plan");
    for (size_t i = 0; i < plan->machine_count; i++) {
        const struct release_machine *written =
            release_plan_find(state->plan, plan->machines[i].name);
        require(written != NULL && written->role == plan->machines[i].role &&
                    written->stage == plan->machines[i].stage,
                "2: the lists give a machine another role");
    }
    return plan;
}

static inline void read_facts(struct publisher *publisher)
{
    const struct state *state = head();
    const struct release_plan *stored = read_plan(publisher);
    const struct release_plan *subject =
        release_rules_subject(&publisher->run, stored, state->history);
    if (!publisher->run.has_joined && publisher->run.intent == RELEASE_INTENT_START)
        memcpy(publisher->stages, publisher->run.plan.stages, sizeof publisher->stages);
    struct release_facts *facts = &publisher->facts;
    facts->now_ms = world.now_ms;
    facts->history = state->history;
    facts->plan = stored;
    facts->plan_change = state->plan_change;
    facts->has_prefix_changed = subject != NULL && state->last_changes[0] > subject->base;
    facts->is_body_complete = subject != NULL && state->body_release == release_of(subject) &&
                              state->body_slices == SLICES;
}

/* ---- checks ---------------------------------------------------------------------------------- */

static inline uint32_t count_stages(const struct release_plan *plan)
{
    struct release_stage stages[RELEASE_STAGES_MAX];
    return release_plan_parse_stages(plan->stages, stages);
}

static inline bool is_late(const struct publisher *publisher)
{
    return publisher->facts.now_ms >= publisher->written_ms + head()->plan->wait_s * 1000;
}

static inline bool has_said(const struct publisher *publisher, unsigned machine, uint64_t answer)
{
    const struct release_machine *member =
        release_plan_find(&publisher->run.plan, machine_names[machine]);
    if (member != NULL && member->role == (answer == RELEASE_ANSWER_LEFT ? RELEASE_ROLE_LEFT
                                                                         : RELEASE_ROLE_UNAFFECTED))
        return true;
    for (size_t i = 0; i < publisher->facts.report_count; i++)
        if (strcmp(publisher->reports[i].name, machine_names[machine]) == 0)
            return (publisher->reports[i].answers & answer) != 0;
    return false;
}

struct evidence {
    uint64_t members, passed, left, unknown;
};

/* A machine that has switched is a member, whatever the plan says. */
static inline struct evidence weigh(const struct publisher *publisher)
{
    const struct release_plan *plan = head()->plan;
    const struct release *release = &world.releases[head()->release];
    struct evidence evidence = {0};
    for (unsigned i = 0; i < MACHINES; i++) {
        bool has_left = has_bit(release->left, i) && has_said(publisher, i, RELEASE_ANSWER_LEFT);
        bool is_unaffected =
            has_bit(release->unaffected, i) && has_said(publisher, i, RELEASE_ANSWER_UNAFFECTED);
        bool is_admitted =
            (release_plan_is_admitted(plan, machine_names[i]) || has_bit(release->tried, i)) &&
            !has_left && !is_unaffected;
        bool has_passed = is_admitted && publisher->acknowledged[i] == head()->plan_change;
        require(!has_passed || !has_bit(release->unaffected, i),
                "6: a machine passes a change that does not affect it");
        evidence.members += is_admitted;
        evidence.passed += has_passed;
        evidence.left += has_left;
    }
    for (size_t i = 0; i < publisher->facts.report_count; i++)
        for (unsigned machine = 0; machine < MACHINES; machine++)
            evidence.unknown += strcmp(publisher->reports[i].name, machine_names[machine]) == 0 &&
                                !has_bit(release->unaffected, machine);
    return evidence;
}

/* Of `members`, given those who still wait for a round of this stage. */
static inline uint64_t tolerance(const struct publisher *publisher, uint64_t members)
{
    const struct release_plan *plan = &publisher->run.plan;
    uint64_t size = members;
    for (size_t i = 0; i < publisher->facts.report_count && !plan->skips_to_promotion; i++) {
        const struct release_report *report = &publisher->reports[i];
        size += release_rules_standing(plan, report->name, report) == RELEASE_STANDING_WAITING &&
                release_plan_is_due(plan, release_plan_find(plan, report->name));
    }
    return min_u64(size * plan->tolerate_percent / 100, sub_or_zero(members, 1));
}

static inline struct evidence check_round_has_passed(const struct publisher *publisher)
{
    struct evidence evidence = weigh(publisher);
    require(publisher->written_change == head()->plan_change,
            "2: a stage passes on answers to an earlier publisher");
    require(evidence.passed >= evidence.members - tolerance(publisher, evidence.members),
            "2: a stage passes without enough answers to its latest plan");
    require(evidence.left <= max_u64(1, (evidence.members + evidence.left) *
                                            head()->plan->tolerate_percent / 100) &&
                (evidence.left == 0 || evidence.members > 0),
            "7: a release continues although its members leave");
    return evidence;
}

static inline void check_stage_has_passed(const struct publisher *publisher)
{
    const struct release_plan *plan = head()->plan;
    struct evidence evidence = check_round_has_passed(publisher);
    bool is_approval = release_plan_current_stage(plan).kind == RELEASE_STAGE_APPROVE;
    require(evidence.passed > 0 || evidence.unknown == 0 || is_approval,
            "6: a stage passes without a trial");
    require(plan->skips_to_promotion || !release_plan_has_next_round(plan),
            "8: a round is skipped");
    require(plan->skips_to_promotion || !is_approval || publisher->action.plan.has_passed ||
                world.releases[head()->release].approved_stage >= plan->stage,
            "8: an approval is skipped");
}

/* Returns the number of machines that the plan of the action admits for the first time. */
static inline uint64_t count_admissions(const struct publisher *publisher)
{
    uint64_t count = 0;
    for (unsigned i = 0; i < MACHINES; i++) {
        const struct release_machine *old = release_plan_find(head()->plan, machine_names[i]);
        count += release_plan_is_admitted(&publisher->action.plan, machine_names[i]) &&
                 (old == NULL || old->role == RELEASE_ROLE_WAITING);
    }
    return count;
}

/* A publisher has taken the release over, or has begun a round. */
static inline void check_same_stage(const struct publisher *publisher)
{
    const struct release_plan *old = head()->plan, *new = &publisher->action.plan;
    bool is_first_write = publisher->written_change == 0;
    if (count_admissions(publisher) > 0 && old->survey != RELEASE_SURVEY_OPEN) {
        check_round_has_passed(publisher);
        sights.next_round++;
    }
    if (is_first_write && publisher->run.intent == RELEASE_INTENT_START)
        require(strcmp(new->stages, publisher->stages) == 0, "8: the given stages are ignored");
    if (is_first_write && publisher->run.intent == RELEASE_INTENT_APPROVE &&
        release_plan_current_stage(old).kind == RELEASE_STAGE_APPROVE) {
        require(new->state == RELEASE_STATE_CALLING || !release_plan_awaits_approval(old),
                "8: an approval without a call");
        world.releases[head()->release].approved_stage = old->stage;
        sights.approval++;
    }
    require(strstr(old->stages, "approve") == NULL || strstr(new->stages, "approve") != NULL,
            "8: an approval is removed");
    require(old->stage < 2 || strncmp(old->stages, new->stages, strcspn(old->stages, ",")) == 0,
            "8: a stage that has passed is replaced");
    sights.other_stages += strcmp(old->stages, new->stages) != 0;
    sights.survey += new->survey > old->survey;
    sights.replacement += release_plan_count(new, RELEASE_ROLE_WITHDRAWN) >
                          release_plan_count(old, RELEASE_ROLE_WITHDRAWN);
    sights.repeated_stage += new->stage > 0;
}

static inline void check_call_has_ended(const struct publisher *publisher)
{
    const struct release_plan *plan = &publisher->action.plan;
    uint64_t ready = 0;
    for (unsigned i = 0; i < MACHINES; i++) {
        bool is_ready = publisher->acknowledged[i] == head()->plan_change;
        bool is_kept = !release_rules_is_called(head()->plan, machine_names[i]);
        require(is_ready || is_kept || release_plan_find(plan, machine_names[i]) == NULL,
                "2: a member was not ready");
        ready += is_ready || is_kept;
    }
    for (size_t i = 0; i < publisher->facts.report_count && !is_late(publisher); i++) {
        const struct release_report *report = &publisher->reports[i];
        require((report->answers & RELEASE_ANSWER_CHECKING) == 0 || report->is_silent ||
                    !release_rules_is_called(head()->plan, report->name),
                "6: the call ends while a machine is checking");
    }
    require(ready >= plan->expect, "2: fewer machines are ready than expected");
    /* A put that was on its way during a restore can still rewrite the void plan. */
    require(plan->history != head()->history ||
                (head()->body_release == head()->release && head()->body_slices == SLICES),
            "1: a stage begins with an incomplete body");
}

static inline void count_abort(const struct release_plan *plan)
{
    sights.abort_on_failure += plan->cause == RELEASE_CAUSE_FAILED;
    sights.abort_on_silence += plan->cause == RELEASE_CAUSE_SILENT;
    sights.abort_on_change += plan->cause == RELEASE_CAUSE_CHANGED;
    sights.abort_on_body += plan->cause == RELEASE_CAUSE_INCOMPLETE;
    sights.abort_on_loss += plan->cause == RELEASE_CAUSE_SHRUNK;
    sights.abort_untested += plan->cause == RELEASE_CAUSE_UNTESTED;
}

/* The plan of the action is about to replace the stored one. */
static inline void check_plan(const struct publisher *publisher)
{
    const struct release_plan *old = head()->plan, *new = &publisher->action.plan;
    if (head()->release != release_of(new)) {
        require(!has_open_plan(head()), "1: a release replaces an open one");
        require(new->state == RELEASE_STATE_CALLING && publisher->written_change == 0,
                "1: a release that has ended is written again");
        return;
    }
    require(old->state <= RELEASE_STATE_RUNNING, "1: a release that has ended is written again");
    require(new->at_once == 0 || count_admissions(publisher) <= new->at_once,
            "8: a round is too large");
    sights.supersession += publisher->action.step == RELEASE_STEP_SUPERSEDE;
    sights.departure += release_plan_count(new, RELEASE_ROLE_LEFT) > 0;
    if (new->state == RELEASE_STATE_ABORTED) {
        count_abort(new);
    } else if (old->state == RELEASE_STATE_CALLING && new->state == RELEASE_STATE_RUNNING) {
        require(new->stage == max_u64(old->stage, 1), "2: a stage is skipped");
        check_call_has_ended(publisher);
    } else if (new->stage > old->stage) {
        require(new->stage == old->stage + 1, "2: a stage is skipped");
        check_stage_has_passed(publisher);
        sights.later_stage++;
    } else if (new->state == RELEASE_STATE_PROMOTED || (new->has_passed && !old->has_passed)) {
        require(old->skips_to_promotion || old->stage == count_stages(old) ||
                    (new->has_passed &&release_plan_awaits_approval(new)),
                "2: a stage is skipped");
        check_stage_has_passed(publisher);
    } else {
        check_same_stage(publisher);
    }
}

static inline bool has_too_many_failures(const struct publisher *publisher)
{
    const struct release_facts *facts = &publisher->facts;
    const struct release_plan *plan = &publisher->run.plan;
    struct release_tally tally = release_rules_tally(plan, facts->reports, facts->report_count);
    uint64_t limit = plan->survey == RELEASE_SURVEY_OPEN ? 0 : tolerance(publisher, tally.total);
    return plan->state == RELEASE_STATE_RUNNING && tally.failed > limit;
}

static inline void check_wait(const struct publisher *publisher)
{
    const struct release_facts *facts = &publisher->facts;
    const struct release_plan *plan = facts->plan;
    if (!has_open_plan(head()) || facts->plan_change != publisher->written_change)
        return;
    require(!facts->has_prefix_changed, "4: a release continues after a write of the prefix");
    if (facts->reports_change != facts->plan_change)
        return;
    require(!has_too_many_failures(publisher), "4: a release continues after too many failures");
    require(world.now_ms <= publisher->written_ms + (plan->bake_s + plan->wait_s) * 1000,
            "4: a publisher waits for silent machines without a limit");
}

static inline void check_decision(const struct publisher *publisher)
{
    const struct release_action *action = &publisher->action;
    if (action->step == RELEASE_STEP_WAIT) {
        check_wait(publisher);
    } else if (action->step == RELEASE_STEP_STOP) {
        unsigned release = release_of(&publisher->run.plan);
        bool is_promoted = (head()->promoted >> release & 1) != 0;
        require(action->outcome != RELEASE_OUTCOME_PROMOTED ||
                    world.releases[release].promoted_state != 0,
                "1: a false success");
        require(action->outcome != RELEASE_OUTCOME_ABORTED || !is_promoted, "1: a false abort");
        require(action->outcome != RELEASE_OUTCOME_NEEDLESS || !has_open_plan(head()),
                "8: a release outlives a later intent");
    } else if (action->step != RELEASE_STEP_WRITE_BODY) {
        require(action->plan.history == head()->history ||
                    action->plan.state == RELEASE_STATE_ABORTED,
                "1: a plan survives a restore");
        require(action->plan.cause != RELEASE_CAUSE_FAILED || !publisher->facts.has_prefix_changed,
                "4: machines are blamed for a write of the prefix");
        require(action->plan.cause != RELEASE_CAUSE_FAILED || has_too_many_failures(publisher) ||
                    head()->plan->state == RELEASE_STATE_CALLING,
                "2: a stage fails although its members have not");
        require(action->step != RELEASE_STEP_PROMOTE || !head()->plan->no_promote,
                "2: a promotion in spite of --no-promote");
    }
}

/* ---- writes ---------------------------------------------------------------------------------- */

static inline void finish_action(struct publisher *publisher)
{
    release_rules_done(&publisher->run, &publisher->action, head()->plan_change, world.now_ms);
    if (publisher->action.step == RELEASE_STEP_SUPERSEDE)
        return;
    publisher->written_change = head()->plan_change;
    publisher->written_ms = world.now_ms;
}

/* Returns true after the last slice. */
static inline bool write_slice(struct publisher *publisher)
{
    unsigned release = release_of(&publisher->run.plan);
    require(head()->release == release, "1: a body is written for the plan of another release");
    struct state *state = put_begin();
    state->body_release = release;
    state->body_slices = ++publisher->slices;
    put_commit(state);
    return publisher->slices == SLICES;
}

static inline void write_plan(const struct publisher *publisher)
{
    const struct release_plan *plan = &publisher->action.plan;
    const struct release *release = &world.releases[release_of(plan)];
    check_plan(publisher);
    struct state *state = put_begin();
    put_plan(state, plan);
    if (publisher->action.step == RELEASE_STEP_PROMOTE) {
        require(files_equal(&state->files, &release->base), "1: a promotion on another base");
        for (unsigned key = 0; key < KEYS; key++)
            if (release->result.values[key] != release->base.values[key])
                put_key(state, key, release->result.values[key], state->release);
        sights.promotion++;
        sights.promotion_with_lists += publisher->run.plan.list_count > 0;
    }
    put_commit(state);
}

static inline void begin_large_promotion(struct publisher *publisher)
{
    const struct release_plan *plan = &publisher->action.plan;
    writer_open(&publisher->writer, &world.releases[release_of(plan)].tree, 0,
                state_at(plan->base));
    publisher->writer.history = plan->history;
    publisher->writer.plan = plan;
    publisher->writer.plan_change = publisher->action.plan_change;
    publisher->phase = WRITES_LARGE;
}

static inline void continue_large_promotion(struct publisher *publisher)
{
    struct writer *writer = &publisher->writer;
    struct prefix_step step = prefix_steps_next(&writer->steps);
    if (step.kind == PREFIX_STEP_BEGIN && conditions_hold(writer, &step))
        check_plan(publisher);
    if (writer->is_running)
        writer_step(writer);
    if (writer->is_running)
        return;
    publisher->phase = READS_REPORTS;
    sights.large_promotion += writer->steps.kind == PREFIX_STEP_DONE;
    if (writer->steps.kind != PREFIX_STEP_FAILED)
        publisher_close(publisher);
}

static inline void act(struct publisher *publisher)
{
    const struct release_action *action = &publisher->action;
    publisher->phase = READS_REPORTS;
    if (action->step == RELEASE_STEP_PROMOTE && action->plan.is_large) {
        begin_large_promotion(publisher);
    } else if (head()->plan_change != action->plan_change ||
               (action->checks_prefix && head()->last_changes[0] > action->plan.base)) {
        publisher->slices = publisher->lists = 0;
        sights.lost_race++;
    } else if (action->writes_lists && publisher->lists < LISTS) {
        put_list(&action->plan, publisher->lists++);
        publisher->phase = ACTS;
    } else if (action->step != RELEASE_STEP_WRITE_BODY) {
        sights.lists += action->writes_lists;
        sights.new_lists += action->writes_lists && head()->plan->last_place > 0;
        publisher->lists = 0;
        write_plan(publisher);
        finish_action(publisher);
    } else if (write_slice(publisher)) {
        finish_action(publisher);
    } else {
        publisher->phase = ACTS;
    }
}

/* ---- the process ----------------------------------------------------------------------------- */

/* Sends one request. Returns false if the publisher waits or has exited. */
static inline bool publisher_step(struct publisher *publisher)
{
    if (publisher->phase == READS_REPORTS) {
        if (!fault(30)) /* or it continues with the previous ones */
            read_reports(publisher);
        publisher->phase = READS_FACTS;
    } else if (publisher->phase == ACTS) {
        act(publisher);
    } else if (publisher->phase == WRITES_LARGE) {
        continue_large_promotion(publisher);
    } else {
        read_facts(publisher);
        release_rules_next(&publisher->run, &publisher->facts, &publisher->action);
        check_decision(publisher);
        publisher->phase = publisher->action.step == RELEASE_STEP_WAIT ? READS_REPORTS : ACTS;
        if (publisher->action.step == RELEASE_STEP_STOP)
            publisher_close(publisher);
        return publisher->is_running && publisher->phase == ACTS;
    }
    return publisher->is_running;
}

static inline void publisher_turn(struct publisher *publisher)
{
    if (!publisher->is_running || world.now_ms < publisher->paused_ms)
        return;
    while (publisher_step(publisher)) {
        if (fault(5)) {
            publisher_close(publisher);
            return;
        }
        if (fault(10))
            publisher->paused_ms = world.now_ms + below(chance(80) ? 8000 : 50000);
        if (world.now_ms < publisher->paused_ms || fault(80))
            return;
    }
}

#endif
