/* self_restart.h - re-executes `sync` in the same process.
 *
 * `sync` does that if its credentials have arrived or have another name, and if an assertion fails
 * during a trial, that is, while this machine is trying the new version of a staged release. The
 * restarted `sync` reverts the unfinished trial, as `sync` always does at startup. Without the
 * restart, the service would keep running the version on trial until someone starts `sync`. */
#ifndef DELIVERY_SYNC_SELF_RESTART_H
#define DELIVERY_SYNC_SELF_RESTART_H

#include <stdbool.h>
#include <sys/types.h>

/* `argv` is borrowed for the life of the process. The restarted `sync` begins with `user_umask`. */
void self_restart_prepare(char **argv, mode_t user_umask);

/* Returns only if the program cannot be executed. Safe to call from a signal handler. */
void self_restart(void);

/* Turns the restart after a crash on or off. Enable it only for a trial that this run of `sync` has
 * begun. If it were enabled while reverting an earlier run's trial, a crash could cause endless
 * restarts. */
void self_restart_on_crash(bool is_enabled);

#endif
