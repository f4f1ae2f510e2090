/* help.h - prints the help of the command line from the table of its verbs. */
#ifndef CMD_CHANGEAGENT_HELP_H
#define CMD_CHANGEAGENT_HELP_H

#include "cmd/changeagent/verb_table.h"

/* With `verb` NULL: all verbs, and the flags that each of them takes. Else that verb, with
 * examples and its flags; with `action` only that action. Returns the exit code. */
int help_print(const struct verb_row *verb, const struct verb_row *action);

/* Prints the commands of daily work, on one screen of 80 columns. */
void help_print_daily(void);

extern const char help_start[];      /* lines: the first commands to try */
extern const char help_values[];     /* lines: how to write durations, sizes and times */
extern const char help_exit_codes[]; /* lines: what each exit code means */

#endif
