/* session_cleaner.h - the thread that frees the keys of sessions that have ended.
 *
 * It watches `_consul/` for records without their `alive` key. Every gateway runs one; the
 * conditions of session_plan.h let them repeat and interrupt each other. With credentials that may
 * not read `_consul/`, it does nothing and logs nothing. */
#ifndef GATEWAY_CONSUL_SESSION_CLEANER_H
#define GATEWAY_CONSUL_SESSION_CLEANER_H

#include "common/hash_table.h"
#include "common/worker.h"
#include "gateway/cluster/cluster_handle.h"

struct session_cleaner {
    struct worker worker;
    struct cluster_handle handle;
    struct hash_table sessions; /* by ID */
    uint64_t due_ms;            /* no session needs cleaning before this time */
    bool stops;                 /* atomic */
};

/* Starts the thread. ERR_SYSTEM: no thread is left. */
MUST_USE enum err session_cleaner_open(struct session_cleaner *cleaner,
                                       const struct cluster_access *access);

/* Asks the thread to end, without waiting for it. */
void session_cleaner_stop(struct session_cleaner *cleaner);
void session_cleaner_close(struct session_cleaner *cleaner);

#endif
