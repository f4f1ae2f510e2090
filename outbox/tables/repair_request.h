/* repair_request.h - PURE: decides what the relay does for a call of changeagent.repair.
 *
 * After a restore of the database, the log may have the last copy of a row. So the relay overwrites
 * and deletes only with a proof that the log is a cache of the table. One half says that this run
 * of the database was found equal, and changeagent.end_comparison keeps it. The other is in the
 * log, and says that no other run has come since (source_rule.h). */
#ifndef OUTBOX_TABLES_REPAIR_REQUEST_H
#define OUTBOX_TABLES_REPAIR_REQUEST_H

#include "outbox/tables/repair_plan.h"

enum { REPAIR_OUTCOME_MAX = 256 };

struct repair_request {
    bool is_waiting;
    bool repairs_itself;
    bool lacks_right;        /* the relay may not write the log's half */
    uint64_t source_history; /* in which the log has named this run, or 0 */
    uint64_t deletions_max;
};

/* Sets what the plan may write. Call it after each comparison, with the history that was read. */
void repair_request_plan(const struct repair_request *request, uint64_t history, bool backfills,
                         struct repair_plan *plan);

/* Writes the answer for a table that still differs after `step`, unless the repair continues,
 * or the cluster's refusal may pass by itself. */
void repair_request_answer(const struct repair_request *request, const struct repair_plan *plan,
                           enum repair_step step, char outcome[REPAIR_OUTCOME_MAX]);

#endif
