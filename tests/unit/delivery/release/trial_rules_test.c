/* trial_rules_test.c - the times and the races of one machine's trial. */
#include "delivery/release/trial_rules.h"

#include "common/bytes.h"
#include "tests/kit/test.h"

enum { INTERVAL_MS = 5000, BAKE_MS = 12000, HISTORY = 7 };

struct machine {
    struct trial_rules rules;
    struct trial_facts facts;
    struct trial_plan plan;
};

static void see(struct machine *machine, enum trial_plan_state state)
{
    machine->plan.state = state;
    machine->plan.change++;
    trial_rules_see(&machine->rules, &machine->plan, HISTORY, false, machine->facts.now_ms);
}

/* Returns true if `step` was next. */
static bool take(struct machine *machine, enum trial_step step, bool is_ok)
{
    uint64_t now_ms = machine->facts.now_ms;
    if (trial_rules_next(&machine->rules, &machine->facts) != step)
        return false;
    trial_rules_finish(&machine->rules, &(struct trial_outcome){.step = step,
                                                                .is_ok = is_ok,
                                                                .begin_ms = now_ms,
                                                                .end_ms = now_ms,
                                                                .plan = machine->plan});
    return true;
}

static bool answers(const struct machine *machine, enum trial_answer answer)
{
    return trial_rules_answer(&machine->rules) == answer;
}

static bool fails(const struct machine *machine, enum trial_failure failure)
{
    return answers(machine, ANSWER_FAIL) && trial_rules_failure(&machine->rules) == failure;
}

static void call(struct machine *machine)
{
    *machine = (struct machine){.facts = {.history = HISTORY,
                                          .id = 9,
                                          .fingerprint = {.keys = 2, .highest_id = 9},
                                          .is_live = true},
                                .plan = {.release = "one",
                                         .change = 9,
                                         .history = HISTORY,
                                         .fingerprint = {.keys = 2, .highest_id = 9},
                                         .bake_ms = BAKE_MS,
                                         .is_admitted = true}};
    trial_rules_open(&machine->rules, INTERVAL_MS, false);
    see(machine, TRIAL_PLAN_CALLING);
}

static bool begin_trial(struct machine *machine)
{
    call(machine);
    if (!take(machine, STEP_CHECK_EDITS, true) || !take(machine, STEP_RUN_HEALTH, true) ||
        !take(machine, STEP_CONFIRM, true))
        return false;
    see(machine, TRIAL_PLAN_RUNNING);
    return take(machine, STEP_BUILD, true) && take(machine, STEP_CHECK_EDITS, true) &&
           take(machine, STEP_CONFIRM, true) && take(machine, STEP_SWITCH, true);
}

TEST(health_runs_after_each_interval_and_at_the_end_of_the_bake)
{
    static const uint64_t times_ms[] = {5000, 10000, BAKE_MS};
    struct machine machine;
    CHECK(begin_trial(&machine));
    for (size_t i = 0; i < COUNT_OF(times_ms); i++) {
        CHECK(answers(&machine, ANSWER_NONE));
        CHECK(take(&machine, STEP_WAIT, true) && machine.rules.due_ms == times_ms[i]);
        machine.facts.now_ms = times_ms[i];
        CHECK(take(&machine, STEP_RUN_HEALTH, true));
    }
    CHECK(answers(&machine, ANSWER_ACKNOWLEDGE));
    see(&machine, TRIAL_PLAN_RUNNING);
    CHECK(answers(&machine, ANSWER_NONE));
}

TEST(a_machine_that_has_left_keeps_its_report_when_the_release_ends)
{
    struct machine machine;
    CHECK(begin_trial(&machine));
    machine.facts.is_stopping = machine.facts.signs_off = true;
    CHECK(take(&machine, STEP_REVERT, true) && fails(&machine, FAILURE_STOPPED));
    see(&machine, TRIAL_PLAN_ABORTED);
    CHECK(take(&machine, STEP_WAIT, true) && fails(&machine, FAILURE_STOPPED));
}

TEST(a_machine_that_is_unhealthy_at_the_call_can_still_become_ready)
{
    struct machine machine;
    call(&machine);
    CHECK(take(&machine, STEP_CHECK_EDITS, true));
    CHECK(take(&machine, STEP_RUN_HEALTH, false) && fails(&machine, FAILURE_OF_STEP));
    CHECK(take(&machine, STEP_WAIT, true));
    machine.facts.now_ms = INTERVAL_MS;
    CHECK(take(&machine, STEP_RUN_HEALTH, true) && take(&machine, STEP_CONFIRM, true));
    CHECK(answers(&machine, ANSWER_ACKNOWLEDGE));
}

TEST(a_machine_with_a_bad_edit_is_not_ready_even_if_unhealthy_ones_are_included)
{
    struct machine machine;
    call(&machine);
    machine.plan.includes_unhealthy = true;
    see(&machine, TRIAL_PLAN_CALLING);
    CHECK(take(&machine, STEP_CHECK_EDITS, false) && take(&machine, STEP_WAIT, true));
    CHECK(fails(&machine, FAILURE_OF_STEP));
    machine.facts.now_ms = INTERVAL_MS;
    CHECK(take(&machine, STEP_CHECK_EDITS, true) && take(&machine, STEP_CONFIRM, true));
    CHECK(answers(&machine, ANSWER_ACKNOWLEDGE));
}

TEST(a_machine_with_a_bad_edit_after_the_call_drops_out)
{
    struct machine machine;
    call(&machine);
    CHECK(take(&machine, STEP_CHECK_EDITS, true) && take(&machine, STEP_RUN_HEALTH, true));
    CHECK(take(&machine, STEP_CONFIRM, true));
    machine.rules.part.is_asked = true;
    see(&machine, TRIAL_PLAN_RUNNING);
    CHECK(take(&machine, STEP_BUILD, true) && take(&machine, STEP_CHECK_EDITS, false));
    CHECK(take(&machine, STEP_DISCARD, true) && fails(&machine, FAILURE_EDITED));
    uint64_t dropped = RELEASE_ANSWER_UNSWITCHED | RELEASE_ANSWER_GONE;
    CHECK((trial_rules_flags(&machine.rules) & dropped) == dropped);
}

TEST(a_write_that_changes_nothing_does_not_end_a_trial)
{
    struct machine machine;
    CHECK(begin_trial(&machine));
    machine.facts.fingerprint.has_digest = true;
    CHECK(take(&machine, STEP_WAIT, true));
    machine.facts.fingerprint.highest_id++;
    CHECK(take(&machine, STEP_WAIT, true));
    machine.facts.fingerprint.digest.sum[0]++;
    CHECK(take(&machine, STEP_FOLLOW, true));
}

TEST(stale_events_are_no_contact_with_the_cluster)
{
    struct machine machine;
    CHECK(begin_trial(&machine));
    machine.facts.now_ms = TRIAL_SILENCE_MS;
    trial_rules_see(&machine.rules, &machine.plan, HISTORY, true, TRIAL_SILENCE_MS);
    CHECK(take(&machine, STEP_REVERT, true) && fails(&machine, FAILURE_CUT_OFF));
}

TEST(a_promotion_outranks_a_failure_and_holds_back_older_states)
{
    struct machine machine;
    CHECK(begin_trial(&machine));
    machine.facts.now_ms = INTERVAL_MS;
    CHECK(take(&machine, STEP_RUN_HEALTH, false));
    see(&machine, TRIAL_PLAN_PROMOTED);
    CHECK(take(&machine, STEP_KEEP, true));
    CHECK(!trial_rules_allows_update(&machine.rules, &machine.facts));
    machine.facts.id = machine.plan.change;
    CHECK(trial_rules_allows_update(&machine.rules, &machine.facts));
}

TEST(a_promotion_that_the_watch_has_skipped_causes_no_revert)
{
    struct machine machine;
    CHECK(begin_trial(&machine));
    machine.plan = (struct trial_plan){.release = "two",
                                       .change = 20,
                                       .history = HISTORY,
                                       .fingerprint = {.keys = 2, .highest_id = 15}};
    see(&machine, TRIAL_PLAN_CALLING);
    CHECK(take(&machine, STEP_WAIT, true) && answers(&machine, ANSWER_NONE));
    machine.facts.fingerprint = machine.plan.fingerprint;
    CHECK(take(&machine, STEP_FOLLOW, true) && take(&machine, STEP_KEEP, true));
    CHECK(take(&machine, STEP_CHECK_EDITS, true));
}

TEST(a_plan_of_another_format_is_not_acknowledged)
{
    struct machine machine;
    call(&machine);
    see(&machine, TRIAL_PLAN_UNREADABLE);
    CHECK(take(&machine, STEP_WAIT, true) && fails(&machine, FAILURE_PLAN_IGNORED));
}

TEST_MAIN()
