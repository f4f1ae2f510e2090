/* audit.h - runs the health command and checks the live files for local edits, at the times that
 * audit_rules.h schedules. The service's health is kept in the file `health` in the state
 * directory, so that a restart of `sync` does not hide that a change has made the service
 * unhealthy. */
#ifndef DELIVERY_SYNC_AUDIT_H
#define DELIVERY_SYNC_AUDIT_H

#include "delivery/sync/audit_rules.h"
#include "delivery/sync/directory.h"

enum { AUDIT_VERSION_SIZE = 64 };

/* The content of the file `health`. A file that an earlier version has written has only the first
 * field. */
struct stored_health {
    struct health health;
    /* The name of the version of the files that was live when `health` was stored. */
    char version[AUDIT_VERSION_SIZE];
};

/* A zeroed struct performs no audits. `sync --sqlite` leaves the struct zeroed. */
struct audit {
    struct directory *directory; /* borrowed */
    struct audit_rules rules;
    struct stored_health stored;
};

void audit_open(struct audit *audit, struct directory *directory, uint64_t health_interval_ms,
                uint64_t interval_ms);

/* Passes the directory's current state to the rules, and stores the health if it has changed. See
 * struct audit_facts for the arguments. */
void audit_see(struct audit *audit, bool is_loaded, bool is_in_trial);

/* Returns the time at which audit_advance should next be called, or UINT64_MAX if nothing is
 * scheduled. */
uint64_t audit_due_ms(const struct audit *audit);

/* Performs one step, if any is due. `poll` may interrupt the health command, which is then repeated
 * later. */
void audit_advance(struct audit *audit, struct hook_poll poll);

#endif
