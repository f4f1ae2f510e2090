/* release_roster_test.c - the size of a plan with lists, and ranges and lists that are not valid.
 */
#include "delivery/format/release_roster.h"
#include "tests/kit/test.h"

#include <stdio.h>

enum { MACHINES = 100000 };

/* The first `mixed` machines each differ from their neighbors. */
static void fill(struct release_plan *plan, uint32_t count, uint32_t mixed)
{
    *plan = (struct release_plan){.id = "0123456789abcdef",
                                  .state = RELEASE_STATE_RUNNING,
                                  .stage = 1,
                                  .stages = "10%,100%",
                                  .is_ordered = true,
                                  .list_count = 1,
                                  .last_place = count};
    for (uint32_t i = 0; i < count; i++) {
        char name[16];
        snprintf(name, sizeof name, "m%06u", i);
        struct release_machine *member =
            release_plan_add_machine(plan, SPAN_TEXT(name), i < count / 10 ? 1 : 2);
        member->place = i + 1;
        member->role = i < mixed ? (enum release_role)(i % (RELEASE_ROLE_LEFT + 1)) : member->role;
    }
}

TEST(a_plan_takes_at_most_two_bytes_for_each_machine_that_differs_from_its_neighbors)
{
    for (uint32_t mixed = 0; mixed <= MACHINES; mixed += MACHINES) {
        SCOPED(release_plan) plan = {0};
        SCOPED(release_plan) read = {0};
        SCOPED(bytes) text = {0};
        SCOPED(bytes) list = {0};
        fill(&plan, MACHINES, mixed);
        release_plan_encode(&plan, &text);
        release_roster_encode_lists(&plan, &list);
        CHECK(text.size < 1200 + 2 * mixed && release_plan_decode(&read, bytes_span(&text)));
        CHECK(release_plan_count_added(&read, 2) == release_plan_count_added(&plan, 2));
        CHECK(release_roster_add_list(&read, bytes_span(&list)) && release_roster_unpack(&read));
        CHECK(read.machine_count == MACHINES);
        for (size_t i = 0; i < MACHINES; i++)
            CHECK(read.machines[i].role == plan.machines[i].role &&
                  read.machines[i].stage == plan.machines[i].stage);
    }
}

TEST(only_a_fleet_of_more_than_5000_gets_lists)
{
    CHECK(release_roster_list_count(5000) == 0 && release_roster_list_count(5001) == 50);
    CHECK(release_roster_list_count(SIZE_MAX) == RELEASE_LISTS_MAX);
}

TEST(ranges_must_be_well_formed_and_within_the_places)
{
    static const char *const invalid[] = {"A",   "Az",   "?a",     "aa",
                                          "Aa0", "Aa11", "Aa10Bw", "Aa99999999999999999999999"};
    for (size_t i = 0; i < COUNT_OF(invalid); i++) {
        SCOPED(release_plan) plan = {.last_place = 10};
        CHECK(!release_plan_decode_ranges(&plan, SPAN_TEXT(invalid[i])));
    }
}

TEST(a_list_of_another_release_or_without_a_member_is_not_accepted)
{
    static const char *const invalid[] = {"",
                                          "[]",
                                          "{}",
                                          "{\"id\":1}",
                                          "{\"id\":\"1\",\"places\":{\"a\":1}}",
                                          "{\"id\":\"0\"}",
                                          "{\"id\":\"0\",\"places\":[1]}"};
    const struct span partial =
        SPAN_TEXT("{\"id\":\"0\",\"places\":{\"a\":1,\"b\":2,\"c\":\"4\",\"d\":5}}");
    SCOPED(release_plan) plan = {.id = "0", .state = RELEASE_STATE_RUNNING, .last_place = 4};
    struct release_place place = {0};
    struct release_machine member;
    CHECK(release_plan_decode_ranges(&plan, SPAN_TEXT("Aa@-2Bw")));
    for (size_t i = 0; i < COUNT_OF(invalid); i++)
        CHECK(!release_roster_add_list(&plan, SPAN_TEXT(invalid[i])) &&
              !release_roster_locate(&plan, SPAN_TEXT(invalid[i]), "a", &place));
    CHECK(release_roster_locate(&plan, partial, "a", &place) &&
          release_roster_find(&plan, &place, &member));
    CHECK(member.role == RELEASE_ROLE_ADMITTED && !release_roster_needs_list(&plan, &place));
    CHECK(release_roster_locate(&plan, partial, "b", &place) &&
          !release_roster_find(&plan, &place, &member));
    CHECK(release_roster_add_list(&plan, partial) && !release_roster_unpack(&plan));
    CHECK(plan.machine_count == 0 && plan.range_count == 2);
}

TEST_MAIN()
