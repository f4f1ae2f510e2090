/* cleanup_pool.h - the threads that release the keys that are still locked by expired or destroyed
 * Consul sessions.
 *
 * A thread reads the keys of one session, sends a put that releases them, and continues with the
 * next session without waiting for the result. A validator that hangs therefore delays only the
 * puts that it must validate. Sessions whose cleanup has failed before have a lower priority, and a
 * lower limit on puts in flight. The functions may be called from any thread. */
#ifndef GATEWAY_CONSUL_CLEANUP_POOL_H
#define GATEWAY_CONSUL_CLEANUP_POOL_H

#include "common/hash_table.h"
#include "common/worker.h"
#include "gateway/cluster/cluster_handle.h"

enum { CLEANUP_THREADS = 8 };

struct cleanup_pool;

struct cleanup_thread {
    struct cleanup_pool *pool;
    struct worker worker;
    struct cluster_handle handle;
    uint32_t in_flight;
    bool is_outdated; /* the log was replaced, so the handle must be reopened */
};

struct cleanup_pool {
    pthread_mutex_t lock;
    pthread_cond_t has_work;
    struct hash_table sessions;      /* by ID */
    struct hash_table fresh, failed; /* queues of the sessions that no thread is working on */
    bool is_open, stops;
    struct cleanup_thread threads[CLEANUP_THREADS];
};

/* Starts the threads. Returns ERR_SYSTEM if a thread cannot be created. */
MUST_USE enum err cleanup_pool_open(struct cleanup_pool *pool, const struct cluster_access *access);

/* Asks the threads to exit, without waiting for them. */
void cleanup_pool_stop(struct cleanup_pool *pool);
void cleanup_pool_close(struct cleanup_pool *pool);

/* Adds a session, unless it is already in the pool. `id` must be valid. The cleanup is repeated
 * until the session is removed from the pool. */
void cleanup_pool_add(struct cleanup_pool *pool, struct span id);
void cleanup_pool_remove(struct cleanup_pool *pool, struct span id);

#endif
