/* crash_restart.h - re-executes `sync` in the same process if an assertion fails during a trial,
 * that is, while this machine is trying the new version of a staged release.
 *
 * The restarted `sync` reverts the unfinished trial, as `sync` always does at startup. Without the
 * restart, the service would keep running the version on trial until someone starts `sync`. */
#ifndef DELIVERY_SYNC_CRASH_RESTART_H
#define DELIVERY_SYNC_CRASH_RESTART_H

#include <stdbool.h>
#include <sys/types.h>

/* `argv` is borrowed for the life of the process. The restarted `sync` begins with `user_umask`. */
void crash_restart_prepare(char **argv, mode_t user_umask);

/* Turns the restart on or off. Enable it only for a trial that this run of `sync` has begun. If it
 * were enabled while reverting an earlier run's trial, a crash could cause endless restarts. */
void crash_restart_enable(bool is_enabled);

#endif
