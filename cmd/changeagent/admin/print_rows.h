/* print_rows.h - shared helpers for printing lists of holders, rules, consumers, validators and
 * clients. */
#ifndef CMD_CHANGEAGENT_ADMIN_PRINT_ROWS_H
#define CMD_CHANGEAGENT_ADMIN_PRINT_ROWS_H

#include "cmd/changeagent/grid.h"
#include "cmd/changeagent/print.h"
#include "common/json_out.h"

/* Writes one row of a list as an object. */
typedef void print_rows_writer(struct json_out *json, const void *list, uint32_t row);

/* Prints a JSON document with all rows and the first and last id of the log (each may be NULL), or
 * a line of JSON for each row. */
void print_rows(const void *list, uint32_t count, print_rows_writer *write, enum output output,
                const char *name, const uint64_t *first_id, const uint64_t *last_id);

/* Adds a cell with a limit of a rule or client. 0 means no limit, and is shown as "-". */
void print_rows_add_limit(struct grid *table, uint64_t value);

/* Adds the prefix of a rule or validator, or its tag if the prefix is empty. */
void print_rows_add_selector(struct grid *table, const char *tag, const char *prefix);

#endif
