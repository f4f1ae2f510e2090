/* release_rules_test.c - who the members are, and when a stage ends. */
#include "delivery/release/release_rules.h"
#include "tests/kit/test.h"

#include <stdio.h>

enum { MACHINES = 21, WAIT_S = 60, BAKE_S = 10 };

struct world {
    struct release_run run;
    struct release_action action;
    struct release_report reports[MACHINES];
    uint64_t now_ms;
};

static void world_close(struct world *world)
{
    release_plan_close(&world->run.plan);
    release_plan_close(&world->action.plan);
}

/* Decides after some time, and lets a write succeed. */
static enum release_step step(struct world *world, uint64_t after_ms)
{
    struct release_run *run = &world->run;
    const struct release_facts facts = {.now_ms = world->now_ms += after_ms,
                                        .reports = world->reports,
                                        .report_count = MACHINES,
                                        .reports_change = run->change,
                                        .plan = run->has_joined ? &run->plan : NULL,
                                        .plan_change = run->change};
    release_rules_next(run, &facts, &world->action);
    if (world->action.step != RELEASE_STEP_WAIT && world->action.step != RELEASE_STEP_STOP)
        release_rules_done(run, &world->action, run->change + 1, world->now_ms);
    return world->action.step;
}

static void begin(struct world *world, const char *stages, uint64_t tolerate_percent)
{
    world->run.plan = (struct release_plan){.id = "0123456789abcdef",
                                            .bake_s = BAKE_S,
                                            .wait_s = WAIT_S,
                                            .tolerate_percent = tolerate_percent};
    snprintf(world->run.plan.stages, sizeof world->run.plan.stages, "%s", stages);
    for (int i = 0; i < MACHINES; i++)
        snprintf(world->reports[i].name, RELEASE_NAME_SIZE, "m%d", i);
    CHECK(step(world, 0) == RELEASE_STEP_WRITE_PLAN);
    CHECK(step(world, 0) == RELEASE_STEP_WRITE_BODY);
}

TEST(totals_include_earlier_stages_and_percentages_are_rounded_up)
{
    SCOPED(world) world = {0};
    const uint64_t totals[] = {2, 3, 3, 5, MACHINES};
    begin(&world, "m2*,10%,1,5,100%", 0);
    for (size_t i = 0; i < COUNT_OF(totals); i++) {
        CHECK(step(&world, 0) == RELEASE_STEP_WRITE_PLAN);
        CHECK(release_rules_tally(&world.run.plan, NULL, 0).total == totals[i]);
    }
    CHECK(release_plan_stage_of(&world.run.plan, "m20") == 1);
    CHECK(step(&world, 0) == RELEASE_STEP_PROMOTE && world.action.checks_prefix);
    CHECK(step(&world, 0) == RELEASE_STEP_STOP && world.action.outcome == RELEASE_OUTCOME_PROMOTED);
}

TEST(the_call_ends_when_no_further_machine_answers)
{
    SCOPED(world) world = {0};
    begin(&world, "100%", 0);
    world.reports[0].state = world.reports[1].state = ROLLOUT_BEHIND;
    CHECK(step(&world, 0) == RELEASE_STEP_WAIT);
    world.reports[1].state = ROLLOUT_FAILED;
    CHECK(step(&world, RELEASE_QUIET_MS - 1) == RELEASE_STEP_WAIT);
    CHECK(step(&world, RELEASE_QUIET_MS - 1) == RELEASE_STEP_WAIT);
    CHECK(step(&world, 1) == RELEASE_STEP_WRITE_PLAN &&
          world.run.plan.machine_count == MACHINES - 2);
}

TEST(a_pattern_needs_a_ready_machine)
{
    SCOPED(world) world = {0};
    begin(&world, "1,m0", 0);
    world.reports[0].state = ROLLOUT_FAILED;
    CHECK(step(&world, WAIT_S * 1000 - 1) == RELEASE_STEP_WAIT);
    CHECK(step(&world, 1) == RELEASE_STEP_WRITE_PLAN &&
          world.run.plan.cause == RELEASE_CAUSE_TOO_FEW);
}

TEST(failures_and_silence_share_a_tolerance_that_is_rounded_down)
{
    SCOPED(world) world = {0};
    begin(&world, "100%,100%", 9);
    CHECK(step(&world, 0) == RELEASE_STEP_WRITE_PLAN);
    world.reports[0].state = ROLLOUT_FAILED;
    CHECK(step(&world, 0) == RELEASE_STEP_WRITE_PLAN && world.run.plan.stage == 2);
    world.reports[1].state = ROLLOUT_BEHIND;
    CHECK(step(&world, (BAKE_S + WAIT_S) * 1000 - 1) == RELEASE_STEP_WAIT);
    CHECK(step(&world, 1) == RELEASE_STEP_WRITE_PLAN &&
          world.run.plan.cause == RELEASE_CAUSE_SILENT);
}

/* Fails the first admitted machine that has not failed yet. */
static void fail_a_member(struct world *world)
{
    struct release_report *report = world->reports;
    while (report->state == ROLLOUT_FAILED ||
           !release_plan_is_admitted(&world->run.plan, report->name))
        report++;
    report->state = ROLLOUT_FAILED;
}

TEST(rounds_share_the_tolerance_of_their_stage_once_a_member_has_passed)
{
    for (int rounds = 1; rounds <= 2; rounds++) {
        SCOPED(world) world = {0};
        begin(&world, "100%", 5);
        world.run.plan.at_once = 1;
        for (int i = 0; i < rounds; i++)
            CHECK(step(&world, 0) == RELEASE_STEP_WRITE_PLAN);
        for (int failures = 1; failures <= rounds; failures++) {
            fail_a_member(&world);
            CHECK(step(&world, 0) == RELEASE_STEP_WRITE_PLAN);
            CHECK((world.run.plan.state == RELEASE_STATE_ABORTED) == (failures == rounds));
        }
    }
}

TEST_MAIN()
