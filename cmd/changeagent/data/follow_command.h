/* follow_command.h - implements `follow -- COMMAND`, which runs the command for each change, in
 * order. */
#ifndef CMD_CHANGEAGENT_DATA_FOLLOW_COMMAND_H
#define CMD_CHANGEAGENT_DATA_FOLLOW_COMMAND_H

#include "cmd/changeagent/args.h"

/* Runs until --count changes are processed, a stop signal arrives, or an error occurs. Returns the
 * exit code. */
int follow_command(struct ca *ca, struct ca_follow *follow, const struct args *args);

/* Checks the arguments, and that the user's command exists. Returns EXIT_USAGE after reporting an
 * error. Call it before sending any request. */
int follow_command_check(const struct args *args);

#endif
