/* sync_loop.h - the main loop of `sync`: follows a watch, and decides when to store a state, update
 * the directory, reload, retry and report. */
#ifndef DELIVERY_SYNC_SYNC_LOOP_H
#define DELIVERY_SYNC_SYNC_LOOP_H

#include "delivery/source/source_options.h"
#include "delivery/sync/directory.h"

struct sync_options {
    struct ca *ca;
    struct state_dir *state;       /* open; it is opened again if it is removed */
    struct ca_watch_options watch; /* without a cursor */
    struct local_copy_options copy;
    struct directory *directory; /* NULL with --sqlite */
    uint64_t interval_ms;        /* the shortest time between two reloads */
    uint64_t health_interval_ms;
    uint64_t audit_interval_ms;      /* 0: no audits between changes */
    struct source_list audit_ignore; /* see path_pattern.h */
    bool once;
    uint64_t timeout_ms; /* with `once`: how long to wait for a state; 0: without limit */
    int (*report_error)(const struct ca_error *error); /* of the cluster; returns the exit code */
};

/* Runs until a stop signal, a permanent error or, with `once`, the first state that is not stale.
 * Errors are reported on stderr. Returns the exit code. */
int sync_loop_run(const struct sync_options *options);

#endif
