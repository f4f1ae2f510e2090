/* machine_state_test.c - the table of states, from reports and from what members have heard. */
#include "delivery/machines/machine_state.h"
#include "delivery/rollout/consumer_states.h"
#include "tests/kit/test.h"

enum { SECOND_MS = 1000, HOUR_MS = 3600 * SECOND_MS };

static const uint64_t NOW_NS = UINT64_C(1800000000) * 1000000000, NEVER = UINT64_MAX;
static const struct presence_gap gap = {"n3", "has just started"};
static struct ca_consumer_info report;

static struct machine_facts facts_of(uint64_t flags, uint64_t heard_ms, uint64_t reported_ms)
{
    report = (struct ca_consumer_info){.name = "edge.a",
                                       .prefix = "web/",
                                       .flags = flags,
                                       .acked = NOW_NS - reported_ms * 1000000};
    return (struct machine_facts){.report = &report, .contact = {heard_ms, 1}, .now_ns = NOW_NS};
}

static bool is(struct machine_facts facts, enum machine_state state, const char *detail)
{
    SCOPED(bytes) text = {0};
    machine_state_explain(&facts, &text);
    return machine_state_of(&facts) == state && span_is(bytes_span(&text), detail);
}

TEST(a_machine_is_silent_after_30_s_without_a_request_or_a_report)
{
    CHECK(is(facts_of(CA_REPORT_PRESENCE, 29999, HOUR_MS), MACHINE_OK, ""));
    CHECK(is(facts_of(CA_REPORT_PRESENCE, 30000, HOUR_MS), MACHINE_SILENT, ""));
    CHECK(is(facts_of(CA_REPORT_PRESENCE, NEVER, 29999), MACHINE_OK, ""));
    CHECK(is(facts_of(CA_REPORT_PRESENCE, NEVER, 30000), MACHINE_SILENT, ""));
    CHECK(is(facts_of(CA_REPORT_PRESENCE, 0, 9ULL * HOUR_MS), MACHINE_OK, ""));
}

TEST(an_earlier_watcher_is_silent_after_two_hours_and_a_single_sync_after_eight_days)
{
    struct machine_facts facts = facts_of(0, NEVER, 2ULL * HOUR_MS - 1);
    CHECK(is(facts, MACHINE_OK, ""));
    facts.gap = &gap;
    CHECK(is(facts, MACHINE_OK, ""));
    CHECK(is(facts_of(0, NEVER, 2ULL * HOUR_MS), MACHINE_SILENT, ""));
    facts = facts_of(CA_REPORT_PRESENCE | CA_REPORT_ONCE, NEVER, 192ULL * HOUR_MS - 1);
    CHECK(is(facts, MACHINE_OK, ""));
    facts.gap = &gap;
    CHECK(is(facts, MACHINE_OK, ""));
    facts = facts_of(CA_REPORT_PRESENCE | CA_REPORT_ONCE, NEVER, 192ULL * HOUR_MS);
    CHECK(is(facts, MACHINE_SILENT, ""));
}

static bool is_gone(struct machine_facts facts, uint64_t written_ms)
{
    return machine_is_gone(&facts, 60, NOW_NS - written_ms * 1000000);
}

TEST(a_machine_is_gone_only_if_it_was_silent_before_the_change)
{
    CHECK(is_gone(facts_of(CA_REPORT_PRESENCE, 60000, HOUR_MS), 30000));
    CHECK(!is_gone(facts_of(CA_REPORT_PRESENCE, 60000, HOUR_MS), 30001));
    CHECK(!is_gone(facts_of(CA_REPORT_PRESENCE, 59999, HOUR_MS), 0));
    CHECK(!is_gone(facts_of(CA_REPORT_PRESENCE, NEVER, HOUR_MS), 0));
    CHECK(is_gone(facts_of(CA_REPORT_PRESENCE, NEVER, 2ULL * HOUR_MS), 0));
    struct machine_facts facts = facts_of(CA_REPORT_PRESENCE, 60000, HOUR_MS);
    facts.gap = &gap;
    CHECK(!is_gone(facts, 0));
}

TEST(a_machine_without_heartbeats_is_not_gone_early)
{
    CHECK(!is_gone(facts_of(0, NEVER, 2ULL * HOUR_MS - 1), 0));
    CHECK(is_gone(facts_of(0, NEVER, 2ULL * HOUR_MS), 0));
    CHECK(!is_gone(facts_of(CA_REPORT_PRESENCE | CA_REPORT_ONCE, HOUR_MS, HOUR_MS), 0));
}

TEST(a_mirror_that_dies_while_it_starts_is_silent)
{
    struct machine_facts facts = facts_of(0, 60000, 60000);
    report.is_starting = true;
    facts.rollout = ROLLOUT_BEHIND;
    CHECK(is(facts, MACHINE_SILENT, ""));
    facts.contact.age_ms = 70000; /* an earlier release has replaced the one that was heard */
    CHECK(is(facts, MACHINE_BEHIND, "starting"));
    facts.contact.age_ms = NEVER;
    CHECK(is(facts, MACHINE_BEHIND, "starting"));
}

TEST(a_member_that_does_not_answer_is_named_until_the_report_is_two_hours_old)
{
    struct machine_facts facts = facts_of(CA_REPORT_PRESENCE, NEVER, HOUR_MS);
    facts.gap = &gap;
    CHECK(is(facts, MACHINE_UNKNOWN, "n3 has just started"));
    facts.now_ns += UINT64_C(1000000) * HOUR_MS;
    CHECK(is(facts, MACHINE_SILENT, ""));
    facts.contact.age_ms = 0;
    CHECK(is(facts, MACHINE_OK, ""));
}

TEST(the_first_state_that_applies_counts)
{
    struct machine_facts facts =
        facts_of(CA_REPORT_PRESENCE | CA_REPORT_UNHEALTHY | CA_REPORT_EDITED | CA_REPORT_REVERTING,
                 NEVER, HOUR_MS);
    report.failure = "check: no";
    report.detail = "health: 503";
    facts.rollout = ROLLOUT_FAILED;
    CHECK(is(facts, MACHINE_SILENT, ""));
    facts.gap = &gap;
    CHECK(is(facts, MACHINE_FAILED, "check: no"));
    report.failure = NULL;
    CHECK(is(facts, MACHINE_UNHEALTHY, "health: 503"));
    report.flags -= CA_REPORT_UNHEALTHY;
    CHECK(machine_state_of(&facts) == MACHINE_EDITED);
    report.flags -= CA_REPORT_EDITED;
    CHECK(machine_state_of(&facts) == MACHINE_UNKNOWN);
    facts.contact.age_ms = 0;
    facts.rollout = ROLLOUT_BEHIND;
    CHECK(is(facts, MACHINE_TRYING, "its release has ended"));
    report.flags -= CA_REPORT_REVERTING;
    CHECK(is(facts, MACHINE_BEHIND, ""));
    facts.contact.processes = 3;
    CHECK(is(facts, MACHINE_FAILED, "3 processes run under this name"));
}

TEST(a_restart_or_a_move_to_another_member_is_no_clone)
{
    SCOPED(presence_map) presence = {0};
    presence_map_add(&presence, "restarted", 1, 9000, HOUR_MS);
    presence_map_add(&presence, "moved", 1, 12000, HOUR_MS);
    presence_map_add(&presence, "cloned", 1, 4000, HOUR_MS);
    presence_map_add(&presence, "stopped", 1, PRESENCE_POLLING_MS, HOUR_MS);
    presence_map_add(&presence, "restarted", 2, 100, 8000);
    presence_map_add(&presence, "moved", 1, 200, 20000);
    presence_map_add(&presence, "cloned", 2, 300, 8000);
    presence_map_add(&presence, "cloned", 3, 0, 10);
    presence_map_add(&presence, "stopped", 2, 0, HOUR_MS);
    CHECK(presence_map_find(&presence, "restarted").processes == 1);
    CHECK(presence_map_find(&presence, "moved").processes == 1);
    CHECK(presence_map_find(&presence, "moved").age_ms == 200);
    CHECK(presence_map_find(&presence, "stopped").processes == 1);
    CHECK(presence_map_find(&presence, "cloned").processes == 2);
    CHECK(presence_map_find(&presence, "other").age_ms == NEVER);
}

TEST(a_regression_fails_a_rollout_only_once_the_machine_has_the_change)
{
    const struct consumer_states states = {.change = 9};
    struct ca_consumer_info info = {.state = CA_CONSUMER_HAS, .flags = CA_REPORT_UNHEALTHY};
    CHECK(consumer_states_of(&states, &info) == ROLLOUT_HAS);
    info.flags |= CA_REPORT_REGRESSED;
    CHECK(consumer_states_of(&states, &info) == ROLLOUT_FAILED);
    info.state = CA_CONSUMER_BEHIND;
    CHECK(consumer_states_of(&states, &info) == ROLLOUT_BEHIND);
    info.state = CA_CONSUMER_HAS;
    info.flags |= CA_REPORT_REVERTING;
    CHECK(consumer_states_of(&states, &info) == ROLLOUT_BEHIND);
}

TEST(states_are_read_in_any_letter_case)
{
    uint32_t states;
    CHECK(machine_state_parse_set(SPAN_TEXT("Silent, ok"), &states));
    CHECK(states == (1U << MACHINE_SILENT | 1U << MACHINE_OK));
    CHECK(!machine_state_parse_set(SPAN_TEXT("silent,"), &states));
    CHECK(!machine_state_parse_set(SPAN_TEXT("okay"), &states));
}

TEST_MAIN()
