/* command_line.h - how the supervisor calls the programs of the node. */
#ifndef SUPERVISOR_COMMAND_LINE_H
#define SUPERVISOR_COMMAND_LINE_H

#include "supervisor/config.h"

enum { COMMAND_WORDS_MAX = 44 + 2 * OPTION_LIST_MAX };

struct command {
    const struct config *config;
    const char *name, *data, *run_dir; /* name: of the process */
    const char *node_endpoint;         /* for the gateway; NULL: not given */
    const char *checks[2];             /* flags with which it only checks and exits; NULL: none */
    bool founds;                       /* it may found a cluster now */
    bool is_quiet;                     /* it logs only errors */
    bool is_restart;                   /* discovery has run before under this supervisor */
    bool asks_leader;                  /* discovery runs alone, to find out whether there is one */
};

/* Fills the words, which end with NULL. They are valid until the next call. */
void command_line_fill(const struct command *command, const char *words[COMMAND_WORDS_MAX]);

/* Runs the program until it exits. ERR_SYSTEM: the log says why it could not be run. */
MUST_USE enum err command_line_run(const struct command *command, int *exit_code);

#endif
