#include "outbox/tables/repair_request.h"

#include "common/err.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

void repair_request_plan(const struct repair_request *request, uint64_t history, bool backfills,
                         struct repair_plan *plan)
{
    if (request->repairs_itself && request->source_history == history)
        plan->mode = REPAIR_ALL;
    else
        plan->mode = backfills ? REPAIR_MISSING : REPAIR_NOTHING;
    if (plan->rounds == 0)
        plan->deletions_max = request->deletions_max;
}

void repair_request_answer(const struct repair_request *request, const struct repair_plan *plan,
                           enum repair_step step, char outcome[REPAIR_OUTCOME_MAX])
{
    uint64_t differences = repair_plan_differences(plan);
    if (step == REPAIR_STEP_GUARDED)
        snprintf(
            outcome, REPAIR_OUTCOME_MAX,
            "refused: some keys have no row; to delete them, ask again with delete => %" PRIu64,
            plan->counts[DIFFERENCE_EXTRA]);
    else if (step == REPAIR_STEP_REFUSED && strcmp(plan->refusal, err_name(ERR_DENIED)) == 0)
        snprintf(outcome, REPAIR_OUTCOME_MAX,
                 "failed: the relay's certificate may not write these keys and tags; sign one that "
                 "may, and run changeagent-outbox --repair");
    else if (step == REPAIR_STEP_DONE && request->lacks_right &&
             differences > plan->counts[DIFFERENCE_UNFIT])
        snprintf(
            outcome, REPAIR_OUTCOME_MAX,
            "failed: the relay's certificate needs --read-keys and --write-keys for .outbox/ and "
            "the first word of the pattern, as in .outbox/shop/; sign one, and run "
            "changeagent-outbox --repair");
    else if (step == REPAIR_STEP_DONE && plan->mode != REPAIR_ALL &&
             differences > plan->counts[DIFFERENCE_UNFIT])
        snprintf(
            outcome, REPAIR_OUTCOME_MAX,
            "refused: the table is not known to have been equal to the log, which may have the "
            "last copy of a row; if this is the right database, run changeagent-outbox --repair");
    else if (step == REPAIR_STEP_DONE)
        snprintf(outcome, REPAIR_OUTCOME_MAX,
                 "failed: keys that still differ: %" PRIu64
                 "; changeagent-outbox --compare names them",
                 differences);
}
