/* sync_loop.h - the main loop of `sync`: performs the steps that sync_rules.h decides on, and
 * reports this machine's status to the cluster after each step. */
#ifndef DELIVERY_SYNC_SYNC_LOOP_H
#define DELIVERY_SYNC_SYNC_LOOP_H

#include "delivery/sync/sync_options.h"

/* Runs until a stop signal or a permanent error. With `options->once`, it also returns after it has
 * handled the first complete set of keys from an up-to-date node. Errors are reported on stderr.
 * Returns the exit code. */
int sync_loop_run(const struct sync_options *options);

#endif
