#include "gateway/cluster/key_turns.h"

#include "tests/kit/test.h"

TEST(writers_of_one_key_take_turns_in_order)
{
    struct key_turns turns = {0};
    struct key_turn at[5];
    key_turns_open(&turns);
    for (size_t i = 0; i < COUNT_OF(at); i++)
        at[i] = (struct key_turn){.key = SPAN_TEXT(i < 4 ? "a" : "b"), .owner = &at[i]};
    CHECK(key_turns_enter(&turns, &at[0]) && key_turns_enter(&turns, &at[4]));
    CHECK(!key_turns_enter(&turns, &at[1]) && !key_turns_enter(&turns, &at[2]));
    CHECK(key_turns_after(&turns, &at[1]) == &at[2] && key_turns_after(&turns, &at[2]) == NULL);
    CHECK(key_turns_leave(&turns, &at[0]) == &at[1]);
    CHECK(!key_turns_enter(&turns, &at[3]));
    CHECK(key_turns_leave(&turns, &at[1]) == &at[2] && key_turns_leave(&turns, &at[2]) == &at[3]);
    CHECK(key_turns_leave(&turns, &at[3]) == NULL && key_turns_leave(&turns, &at[4]) == NULL);
    CHECK(turns.table.count == 0);
}

TEST_MAIN()
