/* change_command.h - runs a user's command for each change in turn, and retries it on failure.
 *
 * The command is executed without a shell. It reads the data of the change on stdin, and gets the
 * other fields in its environment: CHANGEAGENT_ID, _TIME, _TYPE, _KEY, _TAGS (one per line),
 * _CTYPE, _DELETE (1 if the key is deleted), _CURSOR. A variable is omitted if its value contains a
 * NUL. */
#ifndef CMD_CHANGEAGENT_DATA_CHANGE_COMMAND_H
#define CMD_CHANGEAGENT_DATA_CHANGE_COMMAND_H

#include "client/changeagent.h"

struct change_command {
    const char *const *words; /* the NULL-terminated argv; borrowed */
    const struct ca_follow *follow;
    const char *consumer;  /* the consumer name, or NULL; borrowed */
    uint64_t attempts_max; /* the maximum number of attempts per change; 0 means no limit */
    /* True if this process started with SIGINT ignored, as a script's background job does. The
     * command then ignores SIGINT too. */
    bool ignores_sigint;
    bool has_run; /* since this process became the active one */
};

enum change_command_result {
    CHANGE_COMMAND_DONE,
    CHANGE_COMMAND_FAILED,  /* all `attempts_max` attempts failed */
    CHANGE_COMMAND_STOPPED, /* a stop signal arrived before the command succeeded */
    CHANGE_COMMAND_DROPPED, /* the follower has lost its name or its position before a retry */
};

/* Returns true if the command exists and is executable. */
bool change_command_exists(const char *name);

/* Installs the handlers of stop_signal.h. Returns false if that fails. */
bool change_command_open(struct change_command *command);

/* Runs the command for one change, with `input` as its stdin, and keeps the connections of `ca`
 * alive meanwhile. A failure is retried after 1 s, and the delay doubles up to a minute. The first
 * stop signal lets a running command finish; a second one sends it SIGTERM. If an earlier run of
 * the same consumer was killed and left its command running, the first call waits for that command
 * to exit (see orphan.h). */
enum change_command_result change_command_run(struct change_command *command, struct ca *ca,
                                              const struct ca_row *row, const char *cursor,
                                              struct ca_bytes input);

#endif
