/* first_process.h - the duties of a command that runs as the first process of a container. */
#ifndef CMD_CHANGEAGENT_FIRST_PROCESS_H
#define CMD_CHANGEAGENT_FIRST_PROCESS_H

/* If this is process 1, installs handlers for SIGTERM, SIGINT and SIGHUP that exit with 128 plus
 * the signal number. The kernel discards these signals if process 1 has no handler for them. A
 * command may later replace the handlers with its own. */
void first_process_catch_signals(void);

/* Reaps the orphans that process 1 inherits. It reaps every child that has exited, so do not call
 * it while the exit status of a child is still needed. */
void first_process_reap(void);

#endif
