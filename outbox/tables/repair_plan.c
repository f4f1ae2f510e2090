#include "outbox/tables/repair_plan.h"

#include "common/err.h"
#include "common/text.h"

enum { SETBACKS_MAX = 10 };

uint64_t repair_plan_differences(const struct repair_plan *plan)
{
    uint64_t sum = 0;
    for (int kind = 0; kind < DIFFERENCE_KINDS; kind++)
        sum += plan->counts[kind];
    return sum;
}

static uint64_t keys_to_write(const struct repair_plan *plan)
{
    if (plan->mode == REPAIR_ALL)
        return repair_plan_differences(plan) - plan->counts[DIFFERENCE_UNFIT];
    return plan->mode == REPAIR_MISSING ? plan->counts[DIFFERENCE_MISSING] : 0;
}

enum repair_step repair_plan_after_comparison(struct repair_plan *plan)
{
    uint64_t keys = keys_to_write(plan);
    if (keys == 0)
        return REPAIR_STEP_DONE;
    if (plan->mode == REPAIR_ALL && plan->counts[DIFFERENCE_EXTRA] > plan->deletions_max)
        return REPAIR_STEP_GUARDED;
    if (plan->rounds == 0) {
        plan->chunk_rows = SMALL_CHUNK_ROWS;
        plan->chunk_rows_max = LARGE_CHUNK_ROWS;
    } else if (plan->setbacks_in_round == 0 || keys >= plan->keys) {
        if (plan->chunk_rows_max == 1)
            return plan->setbacks_in_round > 0 ? REPAIR_STEP_REFUSED : REPAIR_STEP_DONE;
        plan->chunk_rows_max = plan->chunk_rows_max > SMALL_CHUNK_ROWS ? SMALL_CHUNK_ROWS : 1;
        plan->chunk_rows = (uint32_t)min_u64(plan->chunk_rows, plan->chunk_rows_max);
    }
    plan->rounds++;
    plan->keys = keys;
    plan->deletions_max = plan->counts[DIFFERENCE_EXTRA]; /* later rounds only repeat these */
    plan->setbacks_in_round = 0;
    return REPAIR_STEP_WRITE;
}

enum repair_step repair_plan_after_chunk(struct repair_plan *plan, const char *refusal)
{
    if (refusal != NULL)
        span_to_string(plan->refusal, sizeof plan->refusal, SPAN_TEXT(refusal));
    if (refusal == NULL || strcmp(refusal, err_name(ERR_REJECTED)) == 0 ||
        strcmp(refusal, err_name(ERR_LIMIT)) == 0) {
        uint32_t more = plan->setbacks > 0 ? 1 : plan->chunk_rows;
        plan->chunk_rows = (uint32_t)min_u64(plan->chunk_rows + more, plan->chunk_rows_max);
        plan->setbacks_in_a_row = 0;
        return REPAIR_STEP_WRITE;
    }
    plan->chunk_rows = (plan->chunk_rows + 1) / 2;
    plan->setbacks++;
    plan->setbacks_in_round++;
    return ++plan->setbacks_in_a_row < SETBACKS_MAX ? REPAIR_STEP_PAUSE : REPAIR_STEP_REFUSED;
}
