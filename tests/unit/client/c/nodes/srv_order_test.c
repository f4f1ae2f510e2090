/* srv_order_test.c - priorities and weights of SRV records. */
#include "client/c/nodes/srv_order.h"

#include "tests/kit/test.h"

static struct srv_answer answer;

/* Counts how often each target is the first, over evenly spread random numbers. */
static void count_firsts(uint32_t firsts[SRV_TARGETS_MAX])
{
    uint32_t order[SRV_TARGETS_MAX], random[SRV_TARGETS_MAX] = {0};
    for (uint32_t i = 0; i < 1000; i++) {
        random[0] = i * (UINT32_MAX / 1000) + UINT32_MAX / 2000;
        srv_order(&answer, random, order);
        firsts[order[0]]++;
    }
}

TEST(a_lower_priority_comes_first_whatever_the_weights)
{
    uint32_t order[SRV_TARGETS_MAX];
    const uint32_t random[SRV_TARGETS_MAX] = {UINT32_MAX, 0, UINT32_MAX};
    answer = (struct srv_answer){.count = 3,
                                 .at = {{.priority = 65535, .weight = 65535},
                                        {.priority = 0},
                                        {.priority = 7, .weight = 1}}};
    srv_order(&answer, random, order);
    CHECK(order[0] == 1 && order[1] == 2 && order[2] == 0);
}

TEST(the_chance_to_be_first_is_proportional_to_the_weight)
{
    uint32_t firsts[SRV_TARGETS_MAX] = {0};
    answer =
        (struct srv_answer){.count = 3, .at = {{.weight = 100}, {.weight = 0}, {.weight = 300}}};
    count_firsts(firsts);
    CHECK(firsts[0] == 250 && firsts[1] == 0 && firsts[2] == 750);
}

TEST(targets_without_weights_have_equal_chances)
{
    uint32_t firsts[SRV_TARGETS_MAX] = {0};
    answer = (struct srv_answer){.count = 4};
    count_firsts(firsts);
    CHECK(firsts[0] == 250 && firsts[1] == 250 && firsts[2] == 250 && firsts[3] == 250);
}

TEST_MAIN()
