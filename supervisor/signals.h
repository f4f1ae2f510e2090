/* signals.h - the signals of the supervisor: those that stop the node, and SIGCHLD. */
#ifndef SUPERVISOR_SIGNALS_H
#define SUPERVISOR_SIGNALS_H

#include "common/err.h"

#include <stdbool.h>

/* Blocks SIGTERM, SIGINT, SIGHUP and SIGCHLD, and opens a signalfd(2) for them in *fd. SIGHUP is
 * included only if the node has a terminal, in which case the signal means that the terminal was
 * closed. Without a terminal, SIGHUP is assumed to come from log rotation and is ignored. Returns
 * ERR_SYSTEM if the descriptor cannot be created. */
MUST_USE enum err signals_open(int *fd);

/* Returns true if a signal that stops the node is pending. */
bool signals_stop_is_pending(void);

#endif
