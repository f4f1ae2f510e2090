/* manual_ack_test.c - the stored position passes no change that is not acknowledged.
 * tests/conformance/engines_test.py has the same steps for the other libraries. */
#include "client/c/follow/manual_ack.h"

#include "tests/kit/test.h"

enum { HEAD = 99, NONE = 1000 };

static struct manual_ack acks;

static struct ca_token deliver(uint64_t id, bool is_state)
{
    manual_ack_on_change(&acks, id, is_state);
    return manual_ack_token(&acks);
}

static struct ca_token reset(void)
{
    manual_ack_on_reset(&acks);
    return manual_ack_token(&acks);
}

static uint64_t position_after(struct ca_token token)
{
    uint64_t position = HEAD;
    manual_ack_take(&acks, token);
    return manual_ack_limit(&acks, &position) ? position : NONE;
}

TEST(a_position_ends_before_the_first_change_that_is_not_acknowledged)
{
    manual_ack_begin(&acks);
    const struct ca_token first = deliver(5, false), second = deliver(8, false);
    const struct ca_token third = deliver(9, false);
    CHECK_NUMBER(position_after((struct ca_token){0}), 4);
    CHECK_NUMBER(position_after(second), 8);
    CHECK_NUMBER(position_after(first), 8);
    CHECK_NUMBER(position_after((struct ca_token){third.resets, 10}), 8);
    CHECK_NUMBER(position_after(third), HEAD);
    deliver(20, false);
    CHECK_NUMBER(position_after(third), 19);
}

TEST(a_state_has_no_position_until_its_last_row_is_acknowledged)
{
    manual_ack_begin(&acks);
    for (uint64_t end = 30; end >= 20; end -= 10) {
        const struct ca_token earlier = deliver(40, false), start = reset();
        CHECK_NUMBER(position_after(earlier), NONE);
        const struct ca_token first = deliver(3, true), last = deliver(7, true);
        deliver(end + 1, false);
        deliver(end + 2, false);
        CHECK_NUMBER(position_after((struct ca_token){earlier.resets, 7}), NONE);
        CHECK_NUMBER(position_after(start), NONE);
        CHECK_NUMBER(position_after(first), NONE);
        CHECK_NUMBER(position_after(last), end);
    }
}

TEST_MAIN()
