/* print_rows.h - shared helpers for printing the lists of the administrative commands, such as the
 * lists of consumers, validators and clients. */
#ifndef CMD_CHANGEAGENT_ADMIN_PRINT_ROWS_H
#define CMD_CHANGEAGENT_ADMIN_PRINT_ROWS_H

#include "cmd/changeagent/grid.h"
#include "cmd/changeagent/print.h"
#include "common/json_out.h"

/* Writes one row of a list as a JSON object. */
typedef void print_rows_writer(struct json_out *json, const void *list, uint32_t row);

/* Prints a list as JSON. With OUTPUT_JSON, prints one document that has the rows in the array
 * `name`, plus the log's `first_id` and `last_id` unless they are NULL. Otherwise prints one line
 * of JSON per row. */
void print_rows(const void *list, uint32_t count, print_rows_writer *write, enum output output,
                const char *name, const uint64_t *first_id, const uint64_t *last_id);

/* Adds a cell that shows a numeric limit. 0 means no limit, and is shown as "-". */
void print_rows_add_limit(struct grid *table, uint64_t value);

/* Adds a cell that shows which changes a rule or validator applies to: its key prefix or, if the
 * prefix is empty, its tag. */
void print_rows_add_selector(struct grid *table, const char *tag, const char *prefix);

#endif
