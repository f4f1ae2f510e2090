/* repair.h - compares published tables and writes their differences, in rounds.
 *
 * repair_plan.h decides what is written, and orders.h writes it. */
#ifndef OUTBOX_TABLES_REPAIR_H
#define OUTBOX_TABLES_REPAIR_H

#include "outbox/tables/comparison.h"

/* Gets the result of each comparison of a table, and what follows it. */
typedef void repair_listener(struct comparison *comparison, const struct published_table *table,
                             enum repair_step step);

/* Carries out the plans of the selected tables. Afterwards, each has a failure, or the counts of
 * its last comparison, whose verdict is stored in the database. */
void repair_run(struct table_io *io, const struct table_list *tables, repair_listener *listener);

#endif
