/* catch_up_test.c - a node holds back states that the cluster has left, but never for good. */
#include "api/core/catch_up.h"
#include "tests/kit/test.h"

#define HOLDS(now_ms, ...) catch_up_update(&catch_up, &(struct catch_up_facts){__VA_ARGS__}, now_ms)

TEST(entries_that_only_wait_to_be_applied_hold_nothing_back)
{
    struct catch_up catch_up = {0};
    CHECK(!HOLDS(1000, .commit = 20, .regained = 5, .received = 20, .applied = 10));
}

TEST(missing_entries_hold_the_state_back_until_they_are_applied)
{
    struct catch_up catch_up = {0};
    CHECK(HOLDS(1000, .commit = 20, .received = 12, .applied = 10));
    CHECK(HOLDS(900000, .commit = 20, .received = 20, .applied = 19));
    CHECK(!HOLDS(900001, .commit = 21, .received = 21, .applied = 20));
    CHECK(HOLDS(900002, .commit = 30, .received = 21, .applied = 21));
}

TEST(a_node_that_finds_its_leader_again_holds_back_what_it_missed)
{
    struct catch_up catch_up = {0};
    CHECK(HOLDS(1000, .commit = 20, .regained = 20, .received = 20, .applied = 10));
    CHECK(!HOLDS(1001, .commit = 20, .regained = 20, .received = 20, .applied = 20));
}

TEST(the_hold_continues_only_while_the_node_gains_on_the_leader)
{
    struct catch_up catch_up = {0};
    CHECK(HOLDS(0, .commit = 100, .behind_ms = 3000));
    CHECK(HOLDS(30000, .commit = 130, .applied = 100, .behind_ms = 3000));
    CHECK(HOLDS(39000, .commit = 140, .applied = 130, .behind_ms = 3000));
    CHECK(!HOLDS(47000, .commit = 150, .applied = 140, .behind_ms = 3000));
    CHECK(!HOLDS(47000 + CATCH_UP_OPEN_MS - 1, .commit = 151, .applied = 141));
    CHECK(HOLDS(47000 + CATCH_UP_OPEN_MS, .commit = 151, .applied = 141));
}

TEST(a_target_beyond_a_restored_log_is_given_up)
{
    struct catch_up catch_up = {0};
    CHECK(HOLDS(1000, .commit = 100, .applied = 10));
    CHECK(!HOLDS(2000, .commit = 10, .regained = 100, .received = 10, .applied = 10));
}

/* All that is known to be committed is applied. Log time is a million ahead of our clock. */
#define CURRENT(index_, written_ms)                                                   \
    .commit = (index_), .received = (index_), .applied = (index_), .log_ms = 1000100, \
    .log_heard_ms = 100, .entry_ms = 1000000 + (written_ms)

TEST(a_late_entry_is_held_back_until_a_new_read_index_is_applied)
{
    struct catch_up catch_up = {0};
    CHECK(!HOLDS(1100, CURRENT(10, 1000), .has_leader = true));
    CHECK(HOLDS(9000, CURRENT(11, 5000), .has_leader = true, .index = 10, .index_asked_ms = 8999));
    CHECK(HOLDS(9500, CURRENT(12, 5100), .has_leader = true) && catch_up.needs_index);
    CHECK(HOLDS(9600, CURRENT(12, 5100), .has_leader = true, .index = 13, .index_asked_ms = 9000));
    CHECK(!HOLDS(9700, CURRENT(13, 5200), .has_leader = true, .index = 13, .index_asked_ms = 9000));
    CHECK(!HOLDS(20000, CURRENT(13, 5200), .has_leader = true));
}

TEST(a_late_entry_is_delivered_if_no_leader_is_left_to_ask)
{
    struct catch_up catch_up = {0};
    CHECK(HOLDS(9000, CURRENT(11, 5000), .has_leader = true));
    CHECK(HOLDS(9000 + CATCH_UP_INDEX_MS - 1, CURRENT(11, 5000)));
    CHECK(!HOLDS(9000 + CATCH_UP_INDEX_MS, CURRENT(11, 5000)));
}

TEST(a_clock_that_was_set_back_costs_one_read_index)
{
    struct catch_up catch_up = {.period_offset_ms = 5000000};
    CHECK(HOLDS(1000, CURRENT(10, 1000), .has_leader = true));
    CHECK(!HOLDS(1001, CURRENT(10, 1000), .has_leader = true, .index = 10, .index_asked_ms = 1000));
    CHECK(!HOLDS(2000, CURRENT(11, 2000), .has_leader = true));
}

TEST(a_clock_that_was_set_back_is_forgotten_far_from_the_leader_too)
{
    struct catch_up catch_up = {.period_offset_ms = 5000000};
    CHECK(HOLDS(1000, CURRENT(10, 1000), .has_leader = true));
    CHECK(!HOLDS(1600, CURRENT(10, 1000), .has_leader = true, .index = 10, .index_asked_ms = 1000));
    CHECK(!HOLDS(40000, CURRENT(11, 40000), .has_leader = true));
}

TEST_MAIN()
