/* first_process.h - the duties of a command that runs as the first process of a container. */
#ifndef CMD_CHANGEAGENT_FIRST_PROCESS_H
#define CMD_CHANGEAGENT_FIRST_PROCESS_H

/* If this is process 1, makes SIGTERM, SIGINT and SIGHUP exit with 128 plus the signal number,
 * until a command installs its own handlers. The kernel would otherwise discard these signals,
 * because process 1 has no handler for them. */
void first_process_catch_signals(void);

/* Reaps the orphans that process 1 inherits. It reaps every child that has exited, so do not call
 * it while the exit status of a child is still needed. */
void first_process_reap(void);

#endif
