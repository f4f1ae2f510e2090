/* crash_restart.h - starts `sync` again in its own process if an assertion fails during a trial.
 *
 * Like any process that finds a trial, the new one reverts it. Without this, the service would keep
 * running the candidate until someone starts `sync`. */
#ifndef DELIVERY_SYNC_CRASH_RESTART_H
#define DELIVERY_SYNC_CRASH_RESTART_H

#include <stdbool.h>
#include <sys/types.h>

/* `argv` is borrowed for the life of the process. The new one gets `user_umask`. */
void crash_restart_prepare(char **argv, mode_t user_umask);

/* Only a process that has begun a trial itself may enable it, or a crash could repeat forever. */
void crash_restart_enable(bool is_enabled);

#endif
