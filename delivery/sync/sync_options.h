/* sync_options.h - the options of `sync`: which keys it follows, and where it stores them. All
 * pointers in the options are borrowed. */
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
    /* The time between periodic audits, which run the health command and check the files for local
     * edits. 0 turns periodic audits off. */
    uint64_t audit_interval_ms;
    /* Patterns (path_pattern.h) of the files whose local changes do not count as edits. */
    struct source_list audit_ignore;
    bool once;
    /* True if `sync` runs as a systemd unit. On exit, it then removes its consumer name from the
     * cluster only if the system is shutting down. */
    bool is_unit;
    /* If nonzero, `sync` only reverts any unfinished trial of a staged release (trial.h), and then
     * exits with this code. */
    int exit;
    uint64_t timeout_ms; /* with `once`, how long to wait for up-to-date data; 0 means no limit */
    /* Reports an error from the cluster, and returns the exit code. */
    int (*report_error)(const struct ca_error *error);
};

#endif
