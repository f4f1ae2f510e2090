#include "gateway/cluster/read_pool.h"

enum { READ_TIMEOUT_MS = 5000 };

struct ca *reader_handle(struct reader *reader)
{
    return cluster_handle_get(&reader->handle);
}

void reader_reset(struct reader *reader)
{
    cluster_handle_close(&reader->handle);
}

uint64_t reader_permissions(const struct reader *reader)
{
    return cluster_handle_is_outdated(&reader->handle) ? UINT64_MAX : reader->handle.version;
}

/* NULL: the end. */
static struct http_request *take(struct read_pool *pool)
{
    pthread_mutex_lock(&pool->lock);
    while (pool->first == NULL && !pool->stops)
        pthread_cond_wait(&pool->has_work, &pool->lock);
    struct http_request *request = pool->first;
    if (request != NULL) {
        pool->first = request->next;
        pool->waiting--;
        if (pool->first == NULL)
            pool->last = &pool->first;
    }
    pthread_mutex_unlock(&pool->lock);
    return request;
}

static int run(void *self)
{
    struct reader *reader = self;
    struct http_request *request;
    while ((request = take(reader->pool)) != NULL)
        if (request->job(request, reader))
            http_request_resume(request);
    reader_reset(reader);
    return 0;
}

enum err read_pool_open(struct read_pool *pool, const struct cluster_access *access,
                        bool linearizable)
{
    uint32_t count = linearizable ? LINEARIZABLE_THREADS : READ_THREADS;
    pthread_mutex_init(&pool->lock, NULL);
    pthread_cond_init(&pool->has_work, NULL);
    pool->last = &pool->first;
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
    if (pool->last == NULL)
        return;
    pthread_mutex_lock(&pool->lock);
    pool->stops = true;
    pthread_cond_broadcast(&pool->has_work);
    pthread_mutex_unlock(&pool->lock);
    for (uint32_t i = 0; i < pool->count; i++)
        worker_join(&pool->readers[i].worker);
    pthread_cond_destroy(&pool->has_work);
    pthread_mutex_destroy(&pool->lock);
}

bool read_pool_submit(struct read_pool *pool, struct http_request *request,
                      bool (*job)(struct http_request *request, struct reader *reader))
{
    pthread_mutex_lock(&pool->lock);
    bool accepted = pool->waiting < READ_QUEUE_MAX && !pool->stops;
    if (accepted) {
        request->job = job;
        request->next = NULL;
        *pool->last = request;
        pool->last = &request->next;
        pool->waiting++;
        pthread_cond_signal(&pool->has_work);
    }
    pthread_mutex_unlock(&pool->lock);
    return accepted;
}
