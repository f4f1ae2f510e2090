/* table_command.h - changeagent-outbox --compare and --repair. */
#ifndef OUTBOX_TABLES_TABLE_COMMAND_H
#define OUTBOX_TABLES_TABLE_COMMAND_H

#include "outbox/outbox_options.h"
#include "outbox/tables/repair_plan.h"

struct table_command {
    bool is_given;
    const char *pattern; /* or a template, or the name of a table; NULL selects all tables */
    struct repair_plan plan;
};

/* Takes the command's flags out of the arguments. Prints why it returns ERR_CONFIG. */
MUST_USE enum err table_command_parse(struct table_command *command, int *argc, char **argv);

/* Prints a verdict for each table, and returns the exit code. */
int table_command_run(const struct table_command *command, const struct outbox_options *options);

#endif
