/* command_line.h - how the supervisor calls the programs of the node. */
#ifndef SUPERVISOR_COMMAND_LINE_H
#define SUPERVISOR_COMMAND_LINE_H

#include "supervisor/config.h"

enum { COMMAND_WORDS_MAX = 44 + 2 * OPTION_LIST_MAX };

struct command {
    const struct config *config;
    const char *name, *data, *run_dir; /* `name` selects the program changeagent-NAME */
    const char *node_endpoint;         /* for the gateway; NULL: not given */
    const char *checks[2]; /* arguments that make the program only check and exit, or NULL */
    bool founds;           /* the process may bootstrap a cluster now */
    bool is_quiet;         /* the process logs only errors */
    bool is_restart;       /* discovery has run before under this supervisor */
    bool asks_leader;      /* discovery runs alone, to find out whether the cluster has a leader */
};

/* Fills `words` with the NULL-terminated argument vector, which is valid until the next call. */
void command_line_fill(const struct command *command, const char *words[COMMAND_WORDS_MAX]);

/* Runs the program and waits for it to exit. Returns ERR_SYSTEM, and logs the cause, if it could
 * not be run. */
MUST_USE enum err command_line_run(const struct command *command, int *exit_code);

#endif
