/* exec.h - runs other programs: one of the package in place of this process, or a command of the
 * user as a child. */
#ifndef CLIENT_PROGRAM_EXEC_H
#define CLIENT_PROGRAM_EXEC_H

#include "client/changeagent.h"
#include "common/bytes.h"

#include <sys/types.h>

/* Executes the program `name`, which is in the same directory as this one; `argv` has its arguments
 * without the name and ends with NULL. Returns only on failure, which is reported on stderr: the
 * exit code. */
int exec_program(const char *name, const char *const argv[]);

/* Starts a command, searched in PATH, with no blocked signals and the default actions of SIGTERM
 * and SIGPIPE. The child first calls `prepare`, if given, which returns false with errno set. If
 * `variables` is NULL, it keeps its environment. Returns 0, or an errno. */
int exec_child(const char *const argv[], char **variables, bool (*prepare)(const void *owner),
               const void *owner, pid_t *pid);

/* Waits briefly until the child exits, `fd` (which may be -1) is readable or a signal arrives, and
 * keeps the connections of `ca` alive. Returns true if the child has exited. The caller reaps it,
 * so until then its id cannot be reused. */
bool exec_wait(pid_t pid, int fd, struct ca *ca);

/* Returns a file in memory for a child to read; a pipe could block before it does. The file is
 * closed on exec. Returns -1 with errno set. */
int exec_memory_file(struct span content);

#endif
