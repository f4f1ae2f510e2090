/* erase_history.h - the command `cluster erase-history`. */
#ifndef CMD_CHANGEAGENT_ADMIN_ERASE_HISTORY_H
#define CMD_CHANGEAGENT_ADMIN_ERASE_HISTORY_H

#include "cmd/changeagent/args.h"

/* Runs the command. Returns EXIT_OK only after every member has reported that it has erased its
 * history. */
int erase_history(struct ca *ca, const struct args *args);

#endif
