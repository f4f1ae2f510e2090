/* endpoints_test.c - which node is asked. */
#include "client/c/nodes/endpoints.h"

#include "tests/kit/test.h"

static struct endpoints three_ready(void)
{
    struct endpoints endpoints = {.count = 3};
    for (uint32_t slot = 0; slot < 3; slot++)
        endpoints_ready(&endpoints, slot);
    return endpoints;
}

TEST(nothing_is_chosen_before_a_hello)
{
    struct endpoints endpoints = {.count = 2};
    uint32_t slot;
    CHECK(!endpoints_choose(&endpoints, false, 2, &slot));
    CHECK(endpoints_hello_due(&endpoints, 0, 5) == 0);
    endpoints_hello_sent(&endpoints, 0, 5);
    CHECK(endpoints_hello_due(&endpoints, 0, 5) == 1);
    CHECK(endpoints_hello_due(&endpoints, 0, 5 + ENDPOINTS_HELLO_MS) == 0);
    endpoints_ready(&endpoints, 1);
    CHECK(endpoints_choose(&endpoints, false, 2, &slot) && slot == 1);
}

TEST(one_node_stays_until_it_is_avoided)
{
    struct endpoints endpoints = three_ready();
    uint32_t slot;
    CHECK(endpoints_choose(&endpoints, false, 3, &slot) && slot == 0);
    CHECK(endpoints_choose(&endpoints, false, 3, &slot) && slot == 0);
    CHECK(endpoints_choose(&endpoints, false, 0, &slot) && slot == 1);
    CHECK(endpoints_choose(&endpoints, false, 3, &slot) && slot == 1);
}

TEST(members_are_requested_less_and_less_often_until_a_node_is_lost)
{
    struct endpoints endpoints = three_ready();
    uint32_t slot, count = 0, seen[3] = {0};
    for (uint64_t now = 1; now < 260000; now++)
        if (endpoints_refresh_due(&endpoints, now, &slot)) {
            count++;
            seen[slot]++;
        }
    CHECK(count == 3 && seen[0] > 0 && seen[1] > 0 && seen[2] > 0);
    endpoints_disconnected(&endpoints, 1, 260000);
    CHECK(endpoints_refresh_due(&endpoints, 260000, &slot) && slot != 1);
    CHECK(endpoints_refresh_due(&endpoints, 260000 + ENDPOINTS_REFRESH_MIN_MS, &slot) && slot != 1);
}

TEST(a_foreign_endpoint_is_greeted_again_on_a_new_connection)
{
    struct endpoints endpoints = {.count = 1};
    endpoints_foreign(&endpoints, 0);
    CHECK(endpoints_hello_due(&endpoints, 0, 5) == 1);
    endpoints_disconnected(&endpoints, 0, 5);
    CHECK(endpoints_hello_due(&endpoints, 0, 5) == 0);
}

TEST(the_endpoint_that_dns_prefers_is_used_whichever_replies_first)
{
    struct endpoints endpoints = {.count = 3,
                                  .at = {{.sources = ENDPOINT_FROM_DNS, .rank = 1},
                                         {.sources = ENDPOINT_FROM_DNS, .rank = 0},
                                         {.sources = ENDPOINT_FROM_DNS, .rank = 2}}};
    uint32_t slot;
    for (uint32_t i = 0; i < 3; i++)
        endpoints_ready(&endpoints, i);
    CHECK(endpoints_choose(&endpoints, false, 3, &slot) && slot == 1);
}

TEST(spreading_takes_turns)
{
    struct endpoints endpoints = three_ready();
    uint32_t slot, seen[3] = {0};
    for (int i = 0; i < 30; i++) {
        CHECK(endpoints_choose(&endpoints, true, 3, &slot));
        seen[slot]++;
    }
    CHECK(seen[0] == 10 && seen[1] == 10 && seen[2] == 10);
}

TEST(a_silent_node_is_out_until_its_hello)
{
    struct endpoints endpoints = three_ready();
    uint32_t slot;
    endpoints_silent(&endpoints, 0, 100);
    CHECK(endpoints_choose(&endpoints, false, 3, &slot) && slot == 1);
    CHECK(endpoints_hello_due(&endpoints, 0, 100) == 0);
    endpoints_ready(&endpoints, 0);
    endpoints_silent(&endpoints, 1, 100);
    endpoints_silent(&endpoints, 2, 100);
    CHECK(endpoints_choose(&endpoints, false, 3, &slot) && slot == 0);
}

TEST(an_avoided_node_is_taken_if_it_is_alone)
{
    struct endpoints endpoints = three_ready();
    uint32_t slot;
    endpoints_silent(&endpoints, 1, 0);
    endpoints_silent(&endpoints, 2, 0);
    CHECK(endpoints_choose(&endpoints, false, 0, &slot) && slot == 0);
}

TEST(a_foreign_node_is_never_used)
{
    struct endpoints endpoints = {.count = 1};
    uint32_t slot;
    endpoints_foreign(&endpoints, 0);
    endpoints_ready(&endpoints, 0);
    CHECK(!endpoints_choose(&endpoints, false, 1, &slot));
    CHECK(endpoints_hello_due(&endpoints, 0, 1000) == 1);
}

TEST(the_members_are_rarely_refreshed_only_while_all_endpoints_are_ready)
{
    for (uint32_t is_one_down = 0; is_one_down < 2; is_one_down++) {
        struct endpoints endpoints = three_ready();
        uint32_t slot, count = 0;
        endpoints.at[1].sources = ENDPOINT_FROM_HELLO;
        if (is_one_down)
            endpoints_disconnected(&endpoints, 1, 1);
        for (uint64_t now = 1; now < 3600000; now += 250)
            count += endpoints_refresh_due(&endpoints, now, &slot);
        CHECK(is_one_down ? count >= 360 : count < 30);
    }
}

static struct endpoints three_members(void)
{
    return (struct endpoints){.count = 3,
                              .at = {{.sources = ENDPOINT_FROM_PROGRAM, .hash = 300},
                                     {.sources = ENDPOINT_FROM_HELLO, .hash = 100},
                                     {.sources = ENDPOINT_FROM_PROGRAM, .hash = 200}}};
}

TEST(a_watcher_with_one_connection_asks_for_the_members_more_often)
{
    struct endpoints endpoints = three_members();
    uint32_t slot;
    endpoints.at[1].is_closed = endpoints.at[2].is_closed = true;
    endpoints_ready(&endpoints, 0);
    for (uint32_t i = 0; i < 5; i++)
        CHECK(endpoints_refresh_due(&endpoints, endpoints.refresh_due_ms, &slot) == (i > 0));
    CHECK(endpoints.refresh_pause_ms == ENDPOINTS_REFRESH_BLIND_MS);
}

TEST(members_are_ordered_by_their_hashes)
{
    struct endpoints endpoints = three_members();
    uint32_t slot;
    CHECK(endpoints_first(&endpoints, 7, &slot) && slot == 1);
    CHECK(endpoints_first(&endpoints, 5, &slot) && slot == 2);
    CHECK(!endpoints_first(&endpoints, 0, &slot));
    endpoints.at[1].sources = 0;
    CHECK(endpoints_first(&endpoints, 7, &slot) && slot == 2);
}

TEST(a_watcher_returns_unless_the_node_is_much_further_away)
{
    struct endpoints endpoints = three_members();
    endpoints.current = 2;
    CHECK(endpoints_is_better(&endpoints, 1, ENDPOINTS_FURTHER_MS - 1, true));
    CHECK(!endpoints_is_better(&endpoints, 1, ENDPOINTS_FURTHER_MS, true));
    CHECK(!endpoints_is_better(&endpoints, 1, 0, false));
    CHECK(!endpoints_is_better(&endpoints, 0, 1 - ENDPOINTS_FURTHER_MS, true));
    CHECK(endpoints_is_better(&endpoints, 0, -ENDPOINTS_FURTHER_MS, false));
}

TEST(the_priorities_of_srv_records_outweigh_hashes_and_distances)
{
    struct endpoints endpoints = three_members();
    uint32_t slot;
    endpoints.at[0] = (struct endpoint){.sources = ENDPOINT_FROM_DNS, .priority = 1, .hash = 300};
    endpoints.at[2] = (struct endpoint){.sources = ENDPOINT_FROM_DNS, .priority = 2, .rank = 1};
    CHECK(endpoints_first(&endpoints, 7, &slot) && slot == 0);
    CHECK(endpoints_first(&endpoints, 6, &slot) && slot == 2);
    CHECK(!endpoints_is_better(&endpoints, 2, -100, true));
    endpoints.current = 2;
    CHECK(endpoints_is_better(&endpoints, 0, 100, true));
    CHECK(!endpoints_is_better(&endpoints, 1, -100, true));
}

TEST_MAIN()
