/* orphan.h - finds the command that a killed `follow` has left running.
 *
 * The command of a named consumer has the variable CHANGEAGENT_RUN=CONSUMER:PARENT:PID. It is an
 * orphan if its parent is no longer PARENT. Its own children inherit the variable, but do not have
 * that PID, so a daemon that it has started does not count. */
#ifndef CMD_CHANGEAGENT_DATA_ORPHAN_H
#define CMD_CHANGEAGENT_DATA_ORPHAN_H

#include <sys/types.h>

#define ORPHAN_VARIABLE "CHANGEAGENT_RUN="

enum { ORPHAN_MARK_SIZE = 192 };

/* Writes the variable for the calling process, whose parent is `parent`. */
void orphan_mark(const char *consumer, pid_t parent, char mark[ORPHAN_MARK_SIZE]);

/* Returns an orphan of this consumer among the processes of the caller's user, or 0. */
pid_t orphan_find(const char *consumer);

#endif
