/* retirement_test.c - which notices retire a node, and what ends that. */
#include "consensus/retirement.h"

#include "tests/kit/test.h"

enum { HISTORY = 1, SELF = 2, SUCCESSOR = 3, SENDER = 4, OTHER = 5, NOW_MS = 100000 };

static struct retirement fresh(void)
{
    struct retirement retirement = {0};
    retirement_set_self(&retirement, HISTORY, SELF);
    return retirement;
}

static enum retirement_verdict notify(struct retirement *retirement, uint64_t successor,
                                      uint64_t claimed_ms, uint64_t now_ms)
{
    const struct retirement_notice notice = {successor, SENDER, claimed_ms};
    return retirement_on_notice(retirement, &notice, now_ms);
}

TEST(a_notice_counts_when_its_sender_has_stopped_running_in_our_history)
{
    struct retirement retirement = fresh();
    CHECK(notify(&retirement, SUCCESSOR, NOW_MS, NOW_MS + 1) == RETIREMENT_UNDECIDED);
    CHECK(retirement.record.successor == 0);
    CHECK(notify(&retirement, SUCCESSOR, NOW_MS, NOW_MS + RETIREMENT_QUIET_MS) ==
          RETIREMENT_ACCEPTED);
    CHECK(retirement.record.successor == SUCCESSOR);
}

TEST(a_notice_without_a_successor_is_dismissed)
{
    struct retirement retirement = fresh();
    CHECK(notify(&retirement, 0, 0, NOW_MS) == RETIREMENT_DISMISSED);
}

TEST(a_clone_is_dismissed_for_good_while_its_original_runs)
{
    struct retirement retirement = fresh();
    CHECK(notify(&retirement, SUCCESSOR, NOW_MS, NOW_MS) == RETIREMENT_UNDECIDED);
    retirement_on_claim(&retirement, SENDER, NOW_MS + 1);
    retirement_on_claim(&retirement, SENDER, NOW_MS + 1 + RETIREMENT_QUIET_MS);
    CHECK(notify(&retirement, SUCCESSOR, 0, 2 * NOW_MS) == RETIREMENT_DISMISSED);
    CHECK(notify(&retirement, OTHER, 0, 2 * NOW_MS) == RETIREMENT_ACCEPTED);
}

TEST(only_lasting_claims_of_the_original_end_a_retirement)
{
    struct retirement retirement = fresh();
    CHECK(notify(&retirement, SUCCESSOR, 0, NOW_MS) == RETIREMENT_ACCEPTED);
    retirement_on_claim(&retirement, OTHER, NOW_MS);
    retirement_on_claim(&retirement, OTHER, 2 * NOW_MS);
    retirement_on_claim(&retirement, SENDER, 2 * NOW_MS);
    retirement_on_claim(&retirement, SENDER, 2 * NOW_MS + 1);
    CHECK(retirement.record.successor == SUCCESSOR);
    retirement_on_claim(&retirement, SENDER, 2 * NOW_MS + RETIREMENT_QUIET_MS);
    CHECK(retirement.record.successor == 0);
}

TEST(a_reinstated_node_ignores_only_that_successor)
{
    struct retirement retirement = fresh();
    CHECK(notify(&retirement, SUCCESSOR, 0, NOW_MS) == RETIREMENT_ACCEPTED);
    retirement_reinstate(&retirement);
    CHECK(retirement.record.successor == 0);
    CHECK(notify(&retirement, SUCCESSOR, 0, NOW_MS) == RETIREMENT_DISMISSED);
    CHECK(notify(&retirement, OTHER, 0, NOW_MS) == RETIREMENT_ACCEPTED);
}

TEST(the_record_does_not_apply_to_another_history_or_directory)
{
    struct retirement retired = fresh();
    CHECK(notify(&retired, SUCCESSOR, 0, NOW_MS) == RETIREMENT_ACCEPTED);
    struct retirement forced = retired, emptied = retired;
    retirement_set_self(&retired, HISTORY, SELF);
    retirement_set_self(&forced, OTHER, SELF);
    retirement_set_self(&emptied, HISTORY, OTHER);
    CHECK(retired.record.successor == SUCCESSOR);
    CHECK(forced.record.successor == 0 && emptied.record.successor == 0);
}

TEST_MAIN()
