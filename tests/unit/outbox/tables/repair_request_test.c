#include "outbox/tables/repair_request.h"

#include "tests/kit/test.h"

static enum repair_step step_after(const struct repair_request *request, uint64_t history,
                                   struct repair_plan *plan, char outcome[REPAIR_OUTCOME_MAX])
{
    repair_request_plan(request, history, false, plan);
    enum repair_step step = repair_plan_after_comparison(plan);
    repair_request_answer(request, plan, step, outcome);
    return step;
}

TEST(a_restore_of_the_cluster_between_two_rounds_ends_the_repair)
{
    const struct repair_request request = {.repairs_itself = true, .source_history = 7};
    struct repair_plan plan = {.counts[DIFFERENCE_CHANGED] = 5};
    char outcome[REPAIR_OUTCOME_MAX] = "";
    CHECK(step_after(&request, 7, &plan, outcome) == REPAIR_STEP_WRITE && outcome[0] == '\0');
    CHECK(step_after(&request, 8, &plan, outcome) == REPAIR_STEP_DONE);
    CHECK(strstr(outcome, "refused:") == outcome);
}

TEST(a_later_round_deletes_no_more_keys_than_the_first_has_found)
{
    const struct repair_request request = {
        .repairs_itself = true, .source_history = 7, .deletions_max = 100};
    struct repair_plan plan = {.counts[DIFFERENCE_EXTRA] = 5};
    char outcome[REPAIR_OUTCOME_MAX] = "";
    CHECK(step_after(&request, 7, &plan, outcome) == REPAIR_STEP_WRITE);
    plan.counts[DIFFERENCE_EXTRA] = 6;
    CHECK(step_after(&request, 7, &plan, outcome) == REPAIR_STEP_GUARDED);
    CHECK(strstr(outcome, "delete => 6") != NULL);
}

TEST(rows_that_no_repair_can_write_are_a_failure_and_not_a_refusal)
{
    struct repair_plan plan = {.counts[DIFFERENCE_UNFIT] = 1};
    char outcome[REPAIR_OUTCOME_MAX] = "";
    CHECK(step_after(&(struct repair_request){0}, 7, &plan, outcome) == REPAIR_STEP_DONE);
    CHECK(strstr(outcome, "failed:") == outcome);
}

TEST_MAIN()
