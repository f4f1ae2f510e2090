#include "gateway/consul/query_rule.h"

#include "tests/kit/test.h"

static enum query_step decide(struct query_rule *rule, uint64_t index, uint64_t now_ms,
                              bool is_linearizable)
{
    return query_rule_decide(rule, &(struct query_finding){index, now_ms, is_linearizable, false});
}

TEST(a_request_with_no_index_or_a_lower_one_replies)
{
    CHECK(decide(&(struct query_rule){0, 9000, false}, 1, 0, false) == QUERY_REPLY);
    CHECK(decide(&(struct query_rule){4, 9000, false}, 5, 0, false) == QUERY_REPLY);
}

TEST(an_equal_index_waits_until_it_is_due_or_the_wait_ends)
{
    struct query_rule rule = {5, 9000, false};
    CHECK(decide(&rule, 5, 0, false) == QUERY_WAIT);
    CHECK(decide(&rule, 5, 8999, true) == QUERY_WAIT);
    CHECK(decide(&rule, 5, 9000, true) == QUERY_REPLY);
    CHECK(query_rule_decide(&rule, &(struct query_finding){5, 0, true, true}) == QUERY_REPLY);
}

TEST(only_a_linearizable_read_lowers_the_index_and_it_is_held_once)
{
    struct query_rule rule = {5, 9000, false};
    CHECK(decide(&rule, 4, 9000, false) == QUERY_CONFIRM);
    CHECK(decide(&rule, 4, 100, true) == QUERY_WAIT);
    CHECK(rule.due_ms == 100 + QUERY_RULE_HOLD_MS);
    CHECK(decide(&rule, 4, 200, true) == QUERY_REPLY);
}

TEST_MAIN()
