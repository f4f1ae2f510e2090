#include "outbox/tables/repair_plan.h"

#include "tests/kit/test.h"

TEST(chunks_shrink_with_each_round_until_a_rejected_row_is_alone)
{
    struct repair_plan plan = {.mode = REPAIR_ALL, .counts[DIFFERENCE_CHANGED] = 5000};
    const uint32_t sizes[] = {1000, 32, 1};
    for (int round = 0; round < 3; round++) {
        CHECK(repair_plan_after_comparison(&plan) == REPAIR_STEP_WRITE);
        for (int chunk = 0; chunk < 20; chunk++)
            CHECK(repair_plan_after_chunk(&plan, "E_REJECTED") == REPAIR_STEP_WRITE);
        CHECK_NUMBER(plan.chunk_rows, sizes[round]);
    }
    CHECK(repair_plan_after_comparison(&plan) == REPAIR_STEP_DONE);
}

TEST(keys_without_a_row_stop_a_repair_but_not_a_backfill)
{
    struct repair_plan plan = {.mode = REPAIR_ALL, .deletions_max = 2, .counts = {1, 1, 3, 1}};
    CHECK(repair_plan_after_comparison(&plan) == REPAIR_STEP_GUARDED);
    plan.mode = REPAIR_MISSING;
    CHECK(repair_plan_after_comparison(&plan) == REPAIR_STEP_WRITE);
    CHECK_NUMBER(plan.keys, 1);
}

TEST(a_quota_shrinks_the_chunks_and_repeats_a_round_that_has_made_progress)
{
    struct repair_plan plan = {.mode = REPAIR_MISSING, .counts[DIFFERENCE_MISSING] = 100};
    for (uint32_t size = 16; size > 0; size /= 2, plan.counts[DIFFERENCE_MISSING]--) {
        CHECK(repair_plan_after_comparison(&plan) == REPAIR_STEP_WRITE);
        CHECK(repair_plan_after_chunk(&plan, "E_QUOTA") == REPAIR_STEP_PAUSE);
        CHECK_NUMBER(plan.chunk_rows, size);
    }
}

TEST(a_cluster_that_takes_nothing_ends_the_repair)
{
    struct repair_plan plan = {.mode = REPAIR_MISSING, .counts[DIFFERENCE_MISSING] = 1};
    for (int round = 0; round < 3; round++) {
        CHECK(repair_plan_after_comparison(&plan) == REPAIR_STEP_WRITE);
        for (int chunk = 0; chunk < 3; chunk++)
            CHECK(repair_plan_after_chunk(&plan, "E_DENIED") == REPAIR_STEP_PAUSE);
    }
    CHECK(repair_plan_after_comparison(&plan) == REPAIR_STEP_REFUSED);
    CHECK(repair_plan_after_chunk(&plan, "E_DENIED") == REPAIR_STEP_REFUSED);
}

TEST_MAIN()
