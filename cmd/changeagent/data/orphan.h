/* orphan.h - finds the command that a killed `follow` has left running.
 *
 * When `follow` runs a command for a named consumer, it sets the environment variable
 * CHANGEAGENT_RUN=CONSUMER:PARENT:PID, where PARENT is the pid of `follow` and PID is the pid of
 * the command. The command is an orphan if its parent is no longer PARENT. The command's children
 * inherit the variable, but their pids differ from PID, so a daemon that the command started is not
 * mistaken for an orphan. */
#ifndef CMD_CHANGEAGENT_DATA_ORPHAN_H
#define CMD_CHANGEAGENT_DATA_ORPHAN_H

#include <sys/types.h>

#define ORPHAN_VARIABLE "CHANGEAGENT_RUN="

enum { ORPHAN_MARK_SIZE = 192 };

/* Formats the CHANGEAGENT_RUN=... entry for the calling process into `mark`. `parent` is the pid of
 * `follow`. */
void orphan_mark(const char *consumer, pid_t parent, char mark[ORPHAN_MARK_SIZE]);

/* Returns the pid of an orphaned command of this consumer, or 0 if there is none. Only processes of
 * the current user are searched. */
pid_t orphan_find(const char *consumer);

#endif
