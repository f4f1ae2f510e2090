/* orders.h - writes rows of a published table to the log, by orders to the relay.
 *
 * An order locks no row, and never overtakes a write; changeagent.expand in sql/orders.sql explains
 * why. The relay may drop it, so only a comparison tells what has arrived. */
#ifndef OUTBOX_TABLES_ORDERS_H
#define OUTBOX_TABLES_ORDERS_H

#include "outbox/tables/comparison.h"

/* Adds the rows of each included table that awaits its backfill and has few keys in the log, so
 * that no comparison has to find them. It overwrites no key, and gives up at the first trouble. */
void orders_copy_tables(struct comparison *comparison);

/* Writes what the table's plan takes from the comparison. */
enum err orders_write_differences(struct comparison *comparison, struct published_table *table);

/* Sets `id` to an id of the outbox that is higher than all earlier ones. */
enum err orders_draw_id(struct table_io *io, const struct published_table *table, uint64_t *id);

/* Fails with ERR_REJECTED, because the relay keeps dropping the orders of `plan`. */
enum err orders_fail_refused(struct table_io *io, const struct repair_plan *plan);

#endif
