#include "gateway/cluster/read_pool.h"

#include "client/private.h"
#include "common/clock.h"
#include "gateway/cluster/cpu_limit.h"

#include <unistd.h>

enum { READ_TIMEOUT_MS = 5000, THREADS_FOR_COSTLY_JOBS = 1 };

struct ca *reader_handle(struct reader *reader)
{
    struct ca *ca = cluster_handle_get(&reader->handle);
    reader->handle.is_pinned = true;
    if (ca != NULL)
        reads_limit_time(ca, reader->limit_us, &reader->node_cpu_us);
    return ca;
}

void reader_reset(struct reader *reader)
{
    cluster_handle_close(&reader->handle);
}

uint64_t reader_permissions(const struct reader *reader)
{
    return cluster_handle_is_outdated(&reader->handle) ? UINT64_MAX : reader->handle.version;
}

/* Marks `*item` as finished, if it is set, then waits for the next item and stores it in `*item`.
 * Returns false when the pool stops. */
static bool take(struct read_pool *pool, struct fair_item *item)
{
    pthread_mutex_lock(&pool->lock);
    if (item->owner != NULL)
        fair_queue_finish(&pool->queue, item);
    while (!fair_queue_is_ready(&pool->queue) && !pool->stops)
        pthread_cond_wait(&pool->has_work, &pool->lock);
    bool found = fair_queue_start(&pool->queue, item);
    pthread_mutex_unlock(&pool->lock);
    return found;
}

static void run_job(struct reader *reader, struct http_request *request)
{
    reader->handle.is_pinned = false;
    if (reader->handle.ca != NULL)
        seen_forget_stale(reader->handle.ca);
    /* A Consul operation (`request->run` is set) calls cpu_limit_check_write itself, because it
     * must clean up after a rejection. */
    if ((request->run != NULL || cpu_limit_check_write(request)) && !request->job(request, reader))
        return;
    request->reply.is_stale = reader->handle.ca != NULL && ca_stale(reader->handle.ca);
    http_request_resume(request);
}

/* Runs a job, and charges its CPU time to the token. If the token must be throttled, the thread
 * sleeps before it marks the job as finished, so that no other job of this client can start in its
 * place. */
static void run_counted_job(struct reader *reader, struct http_request *request)
{
    struct gateway *gateway = request->gateway;
    struct rights *rights = rights_acquire(request->rights); /* must outlive the request */
    uint64_t percent = request->limits.at[HTTP_LIMIT_CPU_PERCENT], began_us = clock_thread_us();
    uint64_t client = request->client;
    reader->node_cpu_us = 0;
    run_job(reader, request);
    uint64_t cost_us = clock_thread_us() - began_us + reader->node_cpu_us;
    uint64_t pause_us = cpu_limit_count_read(gateway, rights, percent, cost_us,
                                             read_pool_has_backlog(reader->pool, client));
    rights_release(rights);
    if (pause_us > 0)
        usleep((useconds_t)pause_us);
}

static int run(void *self)
{
    struct reader *reader = self;
    struct fair_item item = {0};
    while (take(reader->pool, &item)) {
        reader->limit_us = cpu_limit_of_reads(item.owner);
        if (reader->limit_us > 0)
            run_counted_job(reader, item.owner);
        else
            run_job(reader, item.owner);
    }
    reader_reset(reader);
    return 0;
}

enum err read_pool_open(struct read_pool *pool, const struct cluster_access *access,
                        uint32_t threads, bool linearizable)
{
    pool->factor = linearizable ? 2 : 1;
    uint32_t count = pool->factor * threads;
    pthread_mutex_init(&pool->lock, NULL);
    pthread_cond_init(&pool->has_work, NULL);
    pool->readers = bytes_zeroed(count, sizeof *pool->readers);
    for (uint32_t i = 0; i < count; i++, pool->count++) {
        pool->readers[i].pool = pool;
        pool->readers[i].handle = (struct cluster_handle){
            .access = access,
            .options = {.timeout_ms = READ_TIMEOUT_MS, .linearizable = linearizable},
            .only = -1,
        };
        TRY(worker_start(&pool->readers[i].worker, "reader", run, &pool->readers[i]));
    }
    return ERR_NONE;
}

void read_pool_close(struct read_pool *pool)
{
    if (pool->readers == NULL)
        return;
    pthread_mutex_lock(&pool->lock);
    pool->stops = true;
    pthread_cond_broadcast(&pool->has_work);
    pthread_mutex_unlock(&pool->lock);
    for (uint32_t i = 0; i < pool->count; i++)
        worker_join(&pool->readers[i].worker);
    pthread_cond_destroy(&pool->has_work);
    pthread_mutex_destroy(&pool->lock);
    bytes_free(pool->readers);
    pool->readers = NULL;
}

void read_pool_submit(struct read_pool *pool, struct http_request *request, http_job *job)
{
    uint64_t threads = request->is_large_write || cpu_limit_of_reads(request) == CPU_SHORT_QUERY_US
                           ? THREADS_FOR_COSTLY_JOBS
                           : request->limits.at[HTTP_LIMIT_READ_THREADS];
    const struct fair_item item = {
        .client = request->client,
        .running_max = pool->factor * threads,
        .bytes_max = UINT64_MAX,
        .owner = request,
    };
    request->job = job;
    pthread_mutex_lock(&pool->lock);
    fair_queue_add(&pool->queue, &item);
    if (fair_queue_is_ready(&pool->queue))
        pthread_cond_signal(&pool->has_work);
    pthread_mutex_unlock(&pool->lock);
}

bool read_pool_has_backlog(struct read_pool *pool, uint64_t client)
{
    pthread_mutex_lock(&pool->lock);
    bool is_waiting = fair_queue_has_waiting(&pool->queue, client);
    pthread_mutex_unlock(&pool->lock);
    return is_waiting;
}
