/* change_command.h - runs a command of the user for one change after the other, each again until it
 * succeeds.
 *
 * There is no shell in between. The command reads the data on stdin; the rest is in its
 * environment: CHANGEAGENT_ID, _TIME, _TYPE, _KEY, _TAGS (one a line), _CTYPE, _DELETE (1: the key
 * is deleted), _CURSOR. A variable is missing if its text has a NUL. */
#ifndef CMD_CHANGEAGENT_DATA_CHANGE_COMMAND_H
#define CMD_CHANGEAGENT_DATA_CHANGE_COMMAND_H

#include "client/changeagent.h"

struct change_command {
    const char *const *words; /* the command, up to a NULL; lent */
    const char *consumer;     /* its name, or NULL; lent */
    uint64_t attempts_max;    /* for one change; 0: no limit */
    bool ignores_sigint;      /* the command inherits this, as in a background job of a script */
    bool has_run;
};

enum change_command_result {
    CHANGE_COMMAND_DONE,
    CHANGE_COMMAND_FAILED,  /* as often as it may */
    CHANGE_COMMAND_STOPPED, /* it has not succeeded for this change */
};

/* False: there is no such command, or it cannot be run. */
bool change_command_exists(const char *name);

/* Installs the handlers of stop_signal.h. Returns false if that fails. */
bool change_command_open(struct change_command *command);

/* Runs it for a change. `input` is its stdin. Meanwhile the handle keeps its connections. After a
 * failure it waits 1 s, then twice as long each time, up to a minute. A signal lets it finish, and
 * a second one ends it. The first run waits for the consumer's orphans (orphan.h). */
enum change_command_result change_command_run(struct change_command *command, struct ca *ca,
                                              const struct ca_row *row, const char *cursor,
                                              struct ca_bytes input);

#endif
