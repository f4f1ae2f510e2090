/* status_counter.h - reads the counters in the status of a node. */
#ifndef DOCTOR_STATUS_COUNTER_H
#define DOCTOR_STATUS_COUNTER_H

#include "client/changeagent.h"
#include "common/bytes.h"

/* An iterator over the counters of all processes. Its spans are borrowed from the status. */
struct status_counters {
    struct span process, name; /* identify the current counter */
    uint64_t value;

    struct span rest;
    uint64_t left; /* the number of unread counters of the current process */
};

struct status_counters status_counters_begin(const struct ca_status *status);

/* Moves to the next counter. Returns false at the end. */
bool status_counters_next(struct status_counters *counters);

/* Returns false if the node does not report this counter. */
bool status_counter_find(const struct ca_status *status, const char *process, const char *name,
                         uint64_t *value);

/* Returns the value of a counter, or 0 if the node does not report it. */
uint64_t status_counter(const struct ca_status *status, const char *process, const char *name);

/* Storage is stuck if the api process has not heard from it for this long. */
enum { STATUS_STUCK_MS = 2000 };

/* Like ca_status, but asks again for up to STATUS_STUCK_MS while the counters of storage are older
 * than that. After a short delay of storage, a node sends the counters of its previous status, so
 * their age alone does not show how long storage has been silent. */
enum ca_code status_counters_ask(struct ca *ca, int slot, struct ca_status *status);

#endif
