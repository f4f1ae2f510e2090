/* sync_status.h - PURE: the one status of `sync`, computed from what it observes. */
#ifndef DELIVERY_SYNC_SYNC_STATUS_H
#define DELIVERY_SYNC_SYNC_STATUS_H

#include "delivery/sync/audit_rules.h"
#include "delivery/sync/sync_progress.h"

enum sync_release {
    SYNC_RELEASE_NONE,
    SYNC_RELEASE_OPEN,     /* the candidate of an open release is live, or about to be */
    SYNC_RELEASE_PROMOTED, /* the live candidate will stay */
    SYNC_RELEASE_ENDED,    /* the live candidate must go */
    SYNC_RELEASE_REVERTED, /* it is gone, but the reload or the health run after that is not over */
};

/* Everything is borrowed. A text is NULL if there is no such problem. */
struct sync_observation {
    bool is_once;
    bool is_empty; /* the directory has never had a file, and --allow-empty was not given */
    struct sync_progress progress;
    uint64_t linked_id;      /* see sync_progress_linked_id */
    const char *overdue;     /* a large publish has been incomplete for too long */
    const char *certificate; /* why the handle has rejected its credentials file */
    bool is_verifying;       /* see audit_rules.h */
    const struct health *health;
    const struct edits *edits;
    enum sync_release release;
    const char *release_id;
};

enum sync_answer { SYNC_NO_ANSWER, SYNC_ACKNOWLEDGE, SYNC_ACKNOWLEDGE_EARLIER, SYNC_FAIL };

struct sync_status {
    enum sync_answer answer; /* for the last state */
    const char *failure;     /* with SYNC_FAIL; one of the observed texts */
    uint64_t flags;          /* of enum ca_report_flag */
    char detail[256];        /* about the most serious flag; the library shortens it */
};

struct sync_status sync_status_of(const struct sync_observation *seen);

#endif
