/* crash_restart.h - re-executes `sync` in the same process if an assertion fails during a trial.
 *
 * The restarted `sync` reverts the unfinished trial, as `sync` always does at startup. Without the
 * restart, the service would keep running the version on trial until someone starts `sync`. */
#ifndef DELIVERY_SYNC_CRASH_RESTART_H
#define DELIVERY_SYNC_CRASH_RESTART_H

#include <stdbool.h>
#include <sys/types.h>

/* `argv` is borrowed for the life of the process. The restarted `sync` begins with `user_umask`. */
void crash_restart_prepare(char **argv, mode_t user_umask);

/* Only a process that has begun a trial itself may enable the restart, or a crash could repeat
 * forever. */
void crash_restart_enable(bool is_enabled);

#endif
