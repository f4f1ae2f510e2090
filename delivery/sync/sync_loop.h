/* sync_loop.h - the main loop of `sync`: performs the steps that sync_rules.h decides on, and
 * reports after each. */
#ifndef DELIVERY_SYNC_SYNC_LOOP_H
#define DELIVERY_SYNC_SYNC_LOOP_H

#include "delivery/sync/sync_options.h"

/* Runs until a stop signal, a permanent error or, with `once`, the first state that is not stale.
 * Errors are reported on stderr. Returns the exit code. */
int sync_loop_run(const struct sync_options *options);

#endif
