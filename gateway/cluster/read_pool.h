/* read_pool.h - threads that read from the cluster on behalf of HTTP requests, each with a handle
 * of its own.
 *
 * Linearizable reads take longer, and block their threads for seconds if the cluster has no
 * majority. They therefore have a separate pool, so that other reads can continue. Clients are
 * served round-robin, and no client gets more threads than its limit. */
#ifndef GATEWAY_CLUSTER_READ_POOL_H
#define GATEWAY_CLUSTER_READ_POOL_H

#include "common/worker.h"
#include "gateway/cluster/cluster_handle.h"
#include "gateway/cluster/fair_queue.h"
#include "gateway/http/http_request.h"

struct read_pool;

struct reader {
    struct read_pool *pool;
    struct worker worker;
    struct cluster_handle handle;
    /* The time limit of the current job, and the CPU time it has used on nodes; see cpu_limit.h. */
    uint64_t limit_us, node_cpu_us;
};

struct read_pool {
    pthread_mutex_t lock;
    pthread_cond_t has_work;
    struct fair_queue queue;
    bool stops;
    uint32_t factor; /* multiplier for the pool size and for the per-client thread limit */
    struct reader *readers;
    uint32_t count; /* the number of readers */
};

/* Starts `threads` reader threads, or twice as many if `linearizable` is true. */
MUST_USE enum err read_pool_open(struct read_pool *pool, const struct cluster_access *access,
                                 uint32_t threads, bool linearizable);
void read_pool_close(struct read_pool *pool);

/* Queues a suspended request. A reader thread later calls `job`, and resumes the request if `job`
 * returns true. */
void read_pool_submit(struct read_pool *pool, struct http_request *request, http_job *job);

/* Returns true if the client has a job that has not started. */
bool read_pool_has_backlog(struct read_pool *pool, uint64_t client);

/* Returns the reader's client handle, or NULL if no memory or socket is available. It is borrowed
 * until the job ends or calls reader_reset. */
struct ca *reader_handle(struct reader *reader);

/* Closes the handle. */
void reader_reset(struct reader *reader);

/* Returns the version of the credentials file used for the last read, to be stored in
 * ring_consumer.permissions (change_ring.h). If the file has changed since, returns UINT64_MAX, so
 * that the consumer is not served from the ring. */
uint64_t reader_permissions(const struct reader *reader);

#endif
