/* follow_error.h - reports the error that stopped the `follow` command, with advice that depends on
 * the command's flags. */
#ifndef CMD_CHANGEAGENT_DATA_FOLLOW_ERROR_H
#define CMD_CHANGEAGENT_DATA_FOLLOW_ERROR_H

#include "cmd/changeagent/args.h"

/* Prints the error and returns the exit code for it. */
int follow_error_report(const struct args *args, const struct ca_error *error);

#endif
