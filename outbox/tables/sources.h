/* sources.h - reads and writes the keys that name the sources of tables, as source_rule.h decides.
 */
#ifndef OUTBOX_TABLES_SOURCES_H
#define OUTBOX_TABLES_SOURCES_H

#include "outbox/tables/table_list.h"

/* Sets `source` and the facts that come from the log, for all tables. Returns ERR_CONFIG if the
 * database sends its rows to another cluster. */
enum err sources_read(struct table_io *io, struct table_list *tables);

/* Brings the key of a table up to date. If the cluster refuses that, sets `source_refusal`. */
enum err sources_look(struct table_io *io, struct published_table *table);

/* Records in the log what the last comparison of a repair has found in `history`. */
enum err sources_conclude(struct table_io *io, struct published_table *table, uint64_t history,
                          enum repair_step step);

#endif
