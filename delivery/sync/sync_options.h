/* sync_options.h - the options of `sync`: which keys it follows, and where it stores them.
 * Everything is borrowed. */
#ifndef DELIVERY_SYNC_SYNC_OPTIONS_H
#define DELIVERY_SYNC_SYNC_OPTIONS_H

#include "delivery/source/source_options.h"
#include "delivery/sync/directory.h"

struct sync_options {
    struct ca *ca;
    struct state_dir *state;       /* already open; reopened if the directory is removed */
    struct ca_watch_options watch; /* `watch.cursor` is not set */
    struct local_copy_options copy;
    struct directory *directory; /* NULL with --sqlite */
    uint64_t interval_ms;        /* the shortest time between two reloads */
    uint64_t health_interval_ms;
    uint64_t audit_interval_ms;      /* 0: no audits between changes */
    struct source_list audit_ignore; /* see path_pattern.h */
    bool once;
    /* `sync` runs as a systemd unit, and removes its consumer name from the cluster on exit only if
     * the system is shutting down. */
    bool is_unit;
    int exit;            /* if nonzero, `sync` only reverts a trial, and exits with this code */
    uint64_t timeout_ms; /* with `once`, how long to wait for up-to-date data; 0 means no limit */
    /* Reports an error from the cluster, and returns the exit code. */
    int (*report_error)(const struct ca_error *error);
};

#endif
