/* subcommands.h - runs verbs that manage a list: VERB list, VERB set NAME, VERB remove NAME. */
#ifndef CMD_CHANGEAGENT_ADMIN_SUBCOMMANDS_H
#define CMD_CHANGEAGENT_ADMIN_SUBCOMMANDS_H

#include "cmd/changeagent/args.h"

typedef int subcommand_run(struct ca *ca, const struct args *args);

struct subcommands {
    subcommand_run *list, *set, *remove;
};

/* Opens a handle and runs the subcommand that was named. Returns the exit code. */
int subcommands_run(const struct subcommands *subcommands, const struct args *args);

#endif
