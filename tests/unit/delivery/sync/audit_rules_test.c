/* audit_rules_test.c - when `sync` audits itself, and which results it shows. */
#include "delivery/sync/audit_rules.h"

#include "common/bytes.h"
#include "tests/kit/test.h"

static struct audit_rules rules;
static struct audit_facts facts;

static void start(uint64_t health_interval_ms, uint64_t interval_ms, enum health_state stored)
{
    facts = (struct audit_facts){.now_ms = 1000, .version = 1, .is_loaded = true};
    audit_rules_open(&rules, &(struct audit_options){true, health_interval_ms, interval_ms},
                     &(struct health){.state = stored}, &facts);
}

static void pass_time(uint64_t ms)
{
    facts.now_ms += ms;
    audit_rules_see(&rules, &facts);
}

static void change(void)
{
    facts.version++;
    pass_time(0);
}

/* Returns how long it took until the command ran. */
static uint64_t run_health(const char *failure)
{
    uint64_t begin_ms = facts.now_ms;
    for (enum audit_step step; (step = audit_rules_next(&rules)) != AUDIT_HEALTH; pass_time(100))
        if (step == AUDIT_FILES)
            audit_rules_finish_files(&rules, 0, facts.now_ms);
    audit_rules_finish_health(&rules, failure, facts.now_ms);
    pass_time(0);
    return facts.now_ms - begin_ms;
}

TEST(health_runs_one_interval_after_the_end_of_a_reload)
{
    start(2000, 15000, HEALTH_UNKNOWN);
    CHECK(run_health(NULL) == 2000 && !rules.is_verifying);
    CHECK(run_health(NULL) == 15000);
    facts.is_loaded = false;
    change();
    pass_time(7000);
    facts.is_loaded = true;
    pass_time(0);
    CHECK(rules.is_verifying && run_health(NULL) == 2000 && !rules.is_verifying);
}

TEST(a_failed_run_is_repeated_until_the_interval_has_passed)
{
    start(7000, 15000, HEALTH_PASSED);
    change();
    CHECK(run_health("no") == 5000 && run_health("no") == 1000);
    CHECK(rules.is_verifying && rules.shown_health.state == HEALTH_PASSED);
    CHECK(run_health("no") == 1000);
    CHECK(!rules.is_verifying && rules.shown_health.state == HEALTH_REGRESSED);
}

TEST(the_first_version_of_a_machine_is_no_regression)
{
    facts = (struct audit_facts){.now_ms = 1000};
    audit_rules_open(&rules, &(struct audit_options){true, 100, 15000}, &(struct health){0},
                     &facts);
    facts.is_loaded = true;
    change();
    run_health("no");
    CHECK(rules.shown_health.state == HEALTH_FAILED);
}

TEST(a_change_is_a_regression_unless_health_has_failed_before_it)
{
    static const enum health_state after[][3] = {
        /* stored, after a start, after a change */
        {HEALTH_UNKNOWN, HEALTH_FAILED, HEALTH_REGRESSED},
        {HEALTH_PASSED, HEALTH_FAILED, HEALTH_REGRESSED},
        {HEALTH_CHANGED, HEALTH_REGRESSED, HEALTH_REGRESSED},
        {HEALTH_FAILED, HEALTH_FAILED, HEALTH_FAILED},
        {HEALTH_REGRESSED, HEALTH_REGRESSED, HEALTH_REGRESSED}};
    for (size_t i = 0; i < 2 * COUNT_OF(after); i++) {
        start(100, 15000, after[i / 2][0]);
        if (i % 2 == 1)
            change();
        run_health("no");
        CHECK(rules.shown_health.state == after[i / 2][1 + i % 2]);
    }
}

TEST(health_that_flaps_is_shown_once_a_minute_and_its_last_result_arrives)
{
    start(100, 1000, HEALTH_UNKNOWN);
    run_health(NULL);
    for (int second = 0; second < 60; second++) {
        run_health(second % 2 == 0 ? "no" : NULL);
        CHECK(rules.shown_health.state == HEALTH_FAILED);
    }
    pass_time(1000);
    CHECK(rules.shown_health.state == HEALTH_PASSED);
}

TEST(a_reason_that_keeps_changing_is_no_new_status)
{
    start(100, 1000, HEALTH_UNKNOWN);
    run_health("failed at 10:00");
    pass_time(600000);
    run_health("failed at 10:10");
    CHECK(strcmp(rules.shown_health.reason, "failed at 10:00") == 0);
}

TEST(without_audits_only_an_unhealthy_machine_runs_its_command_again)
{
    start(100, 0, HEALTH_UNKNOWN);
    run_health("no");
    CHECK(run_health(NULL) == AUDIT_RECOVERY_MS && rules.shown_health.state == HEALTH_PASSED);
    CHECK(audit_rules_due_ms(&rules) == UINT64_MAX);
}

TEST(states_wait_only_if_they_keep_putting_off_the_health_run)
{
    start(5000, 15000, HEALTH_UNKNOWN);
    for (int i = 0; i < 30; i++) {
        CHECK(!audit_rules_holds_states(&rules, facts.now_ms));
        pass_time(1000);
        change();
    }
    CHECK(audit_rules_holds_states(&rules, facts.now_ms));
    CHECK(!audit_rules_holds_states(&rules, facts.now_ms + AUDIT_HOLD_MS));
    run_health(NULL);
    change();
    pass_time(50000); /* a command that hangs does not delay the rollback, or the next change */
    change();
    CHECK(!audit_rules_holds_states(&rules, facts.now_ms));
}

TEST(changes_that_starve_the_health_run_without_a_switch_are_not_acknowledged)
{
    start(100, 15000, HEALTH_UNKNOWN);
    run_health(NULL);
    for (int i = 0; i < 45; i++) {
        CHECK(!audit_rules_holds_states(&rules, facts.now_ms));
        pass_time(1000);
        audit_rules_note_delay(&rules, facts.now_ms);
    }
    CHECK(audit_rules_holds_states(&rules, facts.now_ms) && rules.is_verifying);
    CHECK(!audit_rules_holds_states(&rules, facts.now_ms + AUDIT_HOLD_MS));
}

TEST(an_expensive_comparison_stretches_the_interval)
{
    start(100, 15000, HEALTH_UNKNOWN);
    audit_rules_finish_files(&rules, 200000, 0);
    CHECK(rules.files_ms == 15000);
    audit_rules_finish_files(&rules, 200000, 0);
    CHECK(rules.files_ms == 40000);
}

TEST(edits_that_keep_changing_are_shown_once_a_minute)
{
    start(100, 1000, HEALTH_UNKNOWN);
    uint64_t reports = 0;
    for (int i = 0; i < 600; i++) {
        facts.edits.count++;
        pass_time(1000);
        reports += rules.shown_edits.count == facts.edits.count;
    }
    CHECK(reports == 10 + AUDIT_EDIT_BURST);
    facts.edits.count = 0;
    change();
    CHECK(rules.shown_edits.count == 0);
}

TEST_MAIN()
