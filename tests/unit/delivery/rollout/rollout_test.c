/* rollout_test.c - the result of a rollout, and whether to wait for another one. */
#include "delivery/rollout/rollout.h"
#include "tests/kit/test.h"

static const uint64_t SECOND = 1000000000;

static struct rollout count(uint64_t has, uint64_t behind, uint64_t failed, uint64_t expected)
{
    struct rollout rollout = {.expected = expected};
    const uint64_t counts[] = {
        [ROLLOUT_HAS] = has, [ROLLOUT_BEHIND] = behind, [ROLLOUT_FAILED] = failed};
    for (int state = 0; state < ROLLOUT_STATES; state++)
        for (uint64_t i = 0; i < counts[state]; i++)
            CHECK(rollout_add(&rollout, (enum rollout_state)state, 0, 1000000 * SECOND));
    return rollout;
}

static bool is(struct rollout rollout, enum rollout_result result, bool is_pending)
{
    return rollout_result(&rollout) == result && rollout_is_pending(&rollout) == is_pending;
}

TEST(a_rollout_is_complete_when_no_consumer_is_behind)
{
    CHECK(is(count(3, 0, 0, 0), ROLLOUT_COMPLETE, false));
    CHECK(is(count(3, 1, 0, 0), ROLLOUT_INCOMPLETE, true));
    CHECK(is(count(3, 1, 0, 3), ROLLOUT_INCOMPLETE, true));
}

TEST(one_failure_ends_the_wait)
{
    CHECK(is(count(3, 5, 1, 20), ROLLOUT_HAS_FAILURES, false));
}

TEST(missing_consumers_are_awaited_only_if_they_are_expected)
{
    CHECK(is(count(0, 0, 0, 0), ROLLOUT_NO_CONSUMERS, false));
    CHECK(is(count(0, 0, 0, 2), ROLLOUT_NO_CONSUMERS, true));
    CHECK(is(count(1, 0, 0, 2), ROLLOUT_INCOMPLETE, true));
    CHECK(is(count(2, 0, 0, 2), ROLLOUT_COMPLETE, false));
}

TEST(silent_consumers_are_ignored_and_do_not_count_as_expected)
{
    struct rollout rollout = {.expected = 3, .seen_within_s = 60};
    CHECK(!rollout_add(&rollout, ROLLOUT_FAILED, 40 * SECOND, 100 * SECOND));
    CHECK(rollout_add(&rollout, ROLLOUT_HAS, 40 * SECOND + 1, 100 * SECOND));
    CHECK(rollout_add(&rollout, ROLLOUT_HAS, 101 * SECOND, 100 * SECOND));
    CHECK(rollout.ignored == 1 && is(rollout, ROLLOUT_INCOMPLETE, true));
}

TEST(the_pause_grows_with_the_wait_and_with_the_list)
{
    CHECK(rollout_pause_ms(0, 100, 500) == 20);
    CHECK(rollout_pause_ms(600000, 100, 500) == 1000);
    CHECK(rollout_pause_ms(0, 300000, 500) == 3000);
    CHECK(rollout_pause_ms(0, 300000, 4000) == 4000);
}

TEST_MAIN()
