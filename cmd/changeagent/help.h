/* help.h - prints the command-line help from the table of commands. */
#ifndef CMD_CHANGEAGENT_HELP_H
#define CMD_CHANGEAGENT_HELP_H

#include "cmd/changeagent/verb_table.h"

/* Prints the help for the command `verb`, with its examples and flags. If `action` is not NULL,
 * prints only the help for that subcommand. If `verb` is NULL, lists all commands and the global
 * flags. Returns the exit code. */
int help_print(const struct verb_row *verb, const struct verb_row *action);

/* Prints the most commonly used commands, on one screen of 80 columns. */
void help_print_daily(void);

extern const char help_start[];      /* help text: the first commands to try */
extern const char help_values[];     /* help text: how to write durations, sizes and times */
extern const char help_exit_codes[]; /* help text: what each exit code means */

#endif
