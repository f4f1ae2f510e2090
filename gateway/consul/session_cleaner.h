/* session_cleaner.h - the thread that finds the sessions that have ended.
 *
 * A session has ended if its record, `_consul/session/ID`, exists but `_consul/alive/ID` does not.
 * The cleaner watches for such sessions and passes them to cleanup_pool.h, which releases their
 * locks. Every gateway runs a cleaner. The cleanup writes (session_plan.h) are conditional, so
 * cleaners can safely work on the same session at the same time. If the gateway's credentials do
 * not permit reading `_consul/`, the cleaner does nothing and logs nothing. */
#ifndef GATEWAY_CONSUL_SESSION_CLEANER_H
#define GATEWAY_CONSUL_SESSION_CLEANER_H

#include "gateway/consul/cleanup_pool.h"

struct session_cleaner {
    struct worker worker;
    struct cluster_handle handle;
    struct hash_table sessions; /* the watched sessions, keyed by ID */
    struct cleanup_pool pool;
    bool stops; /* accessed atomically */
};

/* Starts the cleaner's thread and the threads of its cleanup pool. Returns ERR_SYSTEM if a thread
 * cannot be created. */
MUST_USE enum err session_cleaner_open(struct session_cleaner *cleaner,
                                       const struct cluster_access *access);

/* Asks the threads to end, without waiting for them. */
void session_cleaner_stop(struct session_cleaner *cleaner);
void session_cleaner_close(struct session_cleaner *cleaner);

#endif
