/* follow_error.h - reports why `follow` has ended, with advice that fits how it was started. */
#ifndef CMD_CHANGEAGENT_DATA_FOLLOW_ERROR_H
#define CMD_CHANGEAGENT_DATA_FOLLOW_ERROR_H

#include "cmd/changeagent/args.h"

/* Prints the error and returns the exit code for it. */
int follow_error_report(const struct args *args, const struct ca_error *error);

#endif
