/* first_process.h - the duties of a command that runs as the first process of a container. */
#ifndef CMD_CHANGEAGENT_FIRST_PROCESS_H
#define CMD_CHANGEAGENT_FIRST_PROCESS_H

/* If this is process 1, makes SIGTERM, SIGINT and SIGHUP exit with 128 plus the signal number,
 * until a command installs its own handlers. The kernel would otherwise discard these signals,
 * because process 1 has no handler for them. */
void first_process_catch_signals(void);

/* Reaps the orphans that process 1 inherits. The caller must have no child that it waits for. */
void first_process_reap(void);

#endif
