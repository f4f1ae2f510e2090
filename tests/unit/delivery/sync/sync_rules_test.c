/* sync_rules_test.c - the order of the steps of `sync`. */
#include "delivery/sync/sync_rules.h"

#include "tests/kit/test.h"

enum { NOW_MS = 100000 };

static struct sync_facts idle(void)
{
    return (struct sync_facts){.now_ms = NOW_MS,
                               .last_step = SYNC_STEP_READ,
                               .open_ms = SYNC_NEVER,
                               .update_ms = SYNC_NEVER,
                               .reload_ms = SYNC_NEVER,
                               .audit_ms = SYNC_NEVER,
                               .prune_ms = SYNC_NEVER,
                               .trial_ms = SYNC_NEVER,
                               .trial_allows_update = true};
}

static struct sync_facts changed(void)
{
    struct sync_facts facts = idle();
    facts.update_ms = NOW_MS;
    facts.is_changed = true;
    return facts;
}

TEST(the_watches_are_read_between_two_waits)
{
    struct sync_facts facts = idle();
    CHECK(sync_rules_next(&facts) == SYNC_STEP_WAIT && sync_rules_wake_ms(&facts) == SYNC_NEVER);
    facts.last_step = SYNC_STEP_WAIT;
    CHECK(sync_rules_next(&facts) == SYNC_STEP_READ);
}

TEST(a_stop_waits_for_the_revert_and_its_reload_but_for_nothing_else)
{
    struct sync_facts facts = changed();
    facts.is_stopping = true;
    facts.open_ms = facts.reload_ms = facts.audit_ms = facts.prune_ms = 0;
    facts.rest_end_ms = SYNC_NEVER;
    facts.trial_step = STEP_REVERT;
    CHECK(sync_rules_next(&facts) == SYNC_STEP_TRIAL);
    facts.trial_step = STEP_DISCARD;
    CHECK(sync_rules_next(&facts) == SYNC_STEP_TRIAL);
    facts.trial_step = STEP_WAIT;
    facts.has_trial_ended = true;
    CHECK(sync_rules_next(&facts) == SYNC_STEP_RELOAD_AFTER_TRIAL);
    facts.has_trial_ended = false;
    CHECK(sync_rules_next(&facts) == SYNC_STEP_EXIT);
}

TEST(a_new_version_is_reloaded_before_the_next_state_is_read)
{
    struct sync_facts facts = changed();
    facts.reload_ms = 0;
    CHECK(sync_rules_next(&facts) == SYNC_STEP_RELOAD);
}

TEST(a_failing_reload_and_a_failing_update_take_turns)
{
    struct sync_facts facts = changed();
    facts.reload_ms = NOW_MS;
    facts.has_reload_failed = true;
    CHECK(sync_rules_next(&facts) == SYNC_STEP_UPDATE);
    facts.last_step = SYNC_STEP_UPDATE;
    CHECK(sync_rules_next(&facts) == SYNC_STEP_RELOAD);
}

TEST(a_trial_and_the_rest_hold_back_changes_and_reloads)
{
    struct sync_facts facts = changed();
    facts.reload_ms = 0;
    facts.rest_end_ms = NOW_MS + 1000;
    CHECK(sync_rules_next(&facts) == SYNC_STEP_WAIT && sync_rules_wake_ms(&facts) == NOW_MS + 1000);
    facts.is_changed = false;
    CHECK(sync_rules_next(&facts) == SYNC_STEP_UPDATE);
    facts.trial_allows_update = false;
    CHECK(sync_rules_next(&facts) == SYNC_STEP_WAIT && sync_rules_wake_ms(&facts) == SYNC_NEVER);
}

TEST(a_busy_prefix_starves_neither_the_pruning_nor_the_health_command)
{
    struct sync_facts facts = changed();
    facts.audit_ms = facts.prune_ms = NOW_MS;
    CHECK(sync_rules_next(&facts) == SYNC_STEP_PRUNE);
    facts.prune_ms = SYNC_NEVER;
    CHECK(sync_rules_next(&facts) == SYNC_STEP_UPDATE && sync_rules_interrupts(&facts));
    facts.is_health_starved = true;
    CHECK(sync_rules_next(&facts) == SYNC_STEP_AUDIT && !sync_rules_interrupts(&facts));
}

TEST(only_a_new_change_or_a_plan_interrupts_the_health_command)
{
    struct sync_facts facts = changed();
    facts.has_update_failed = true;
    CHECK(!sync_rules_interrupts(&facts));
    facts.has_update_failed = facts.is_changed = false;
    CHECK(!sync_rules_interrupts(&facts));
    facts.has_new_plan = true;
    CHECK(sync_rules_interrupts(&facts));
}

TEST_MAIN()
