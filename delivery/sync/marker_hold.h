/* marker_hold.h - decides whether a synced event is part of an unfinished large publish.
 *
 * While a marker exists, events stay staged in the local copy; they become part of the first state
 * that has no marker. A directory waits for every marker under its prefix, and an SQLite file only
 * for the marker of the prefix itself. Markers are described in delivery/format/prefix_marker.h. */
#ifndef DELIVERY_SYNC_MARKER_HOLD_H
#define DELIVERY_SYNC_MARKER_HOLD_H

#include "delivery/sync/local_copy.h"

/* A zeroed struct holds nothing back. */
struct marker_hold {
    uint64_t since_ms;      /* when the hold began; 0 if the last synced event was not held */
    bool began_empty;       /* no version was in use when the hold began */
    bool has_warned;        /* the warning about an unreadable base was printed */
    struct failure overdue; /* is set once the marker has existed for too long */
};

/* Call this for each synced event, before the commit. If `since_ms` is not 0 afterwards, the caller
 * must neither commit nor acknowledge the event.
 *
 * If no version is in use, the function may replace the staged events with the last complete state,
 * and commit that state. It then sets `has_rewound`, and the caller must start a new watch at the
 * cursor of the copy. Returns the errors of local_copy.h, or ERR_ABORTED after a stop signal. */
MUST_USE enum err marker_hold_check(struct marker_hold *hold, struct local_copy *copy,
                                    struct ca *ca, const struct ca_watch_event *event,
                                    bool has_version, bool *has_rewound);

#endif
