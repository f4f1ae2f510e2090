/* exec.h - runs other programs: one of the package in place of this process, or a command of the
 * user as a child. */
#ifndef CMD_CHANGEAGENT_EXEC_H
#define CMD_CHANGEAGENT_EXEC_H

#include "common/bytes.h"

#include <sys/types.h>

/* Executes the program `name`, which is in the same directory as this one; `argv` has its arguments
 * without the name and ends with NULL. Returns only on failure, which is reported on stderr: the
 * exit code. */
int exec_program(const char *name, const char *const argv[]);

/* Starts a command, searched in PATH, with `input` as its standard input, no blocked signals, and
 * the default actions of SIGTERM and SIGPIPE. Returns 0, or an errno. */
int exec_child(const char *const argv[], char **variables, int input, pid_t *pid);

/* Like exec_child, but calls `prepare` in the child instead of replacing its standard input. That
 * returns false with errno set. If `variables` is NULL, the child keeps its environment. */
int exec_child_prepared(const char *const argv[], char **variables,
                        bool (*prepare)(const void *owner), const void *owner, pid_t *pid);

/* Returns a file in memory for a child to read; a pipe could block before it does. The file is
 * closed on exec. Returns -1 with errno set. */
int exec_memory_file(struct span content);

#endif
