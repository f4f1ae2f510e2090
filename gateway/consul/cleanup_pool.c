#include "gateway/consul/cleanup_pool.h"

#include "client/private.h"
#include "common/clock.h"
#include "common/log.h"
#include "gateway/consul/plan_run.h"
#include "gateway/consul/session_plan.h"

enum {
    TIMEOUT_MS = 2000,
    POLL_MS = 10,
    /* A cleanup is delayed by a random time between GRACE_MS and 2 * GRACE_MS. As a result, usually
     * only one gateway performs the cleanup. The delay also avoids conflicts with a request that is
     * still destroying the session. */
    GRACE_MS = 100,
    RETRY_MS = 1000,
    RETRY_MAX_MS = 8000,
    /* Limits on the puts in flight per thread. All threads together stay below the node's limit for
     * one client. */
    IN_FLIGHT_MAX = 256,
    FAILED_IN_FLIGHT_MAX = 8,
    /* The next session is the most overdue among the first CHOICES_MAX in a queue. The random
     * delays make each gateway choose a different order, so that gateways share the work instead of
     * repeating it. */
    CHOICES_MAX = 1024,
};

struct cleanup {
    struct hash_link link, queue_link;
    /* The queue that contains the session, or NULL while a thread works on the session. If the
     * session is removed from the pool in the meantime, that thread frees it. */
    struct hash_table *queue;
    char id[CONSUL_ID_SIZE];
    uint64_t due_ms;
    uint32_t failures;
    /* `part_max` limits the number of keys released per put (0 means no limit). `part_count` is the
     * number of keys in the last attempt, and `has_more` is true if that attempt did not cover all
     * keys. See struct plan in plan.h. */
    uint32_t part_max, part_count;
    bool has_more;
    /* Set after a failure. Each of the session's keys is then tried once, in a separate put. */
    bool goes_singly;
    /* The iteration position while `goes_singly` is set; see session_plan_clean_one. */
    char after[CONSUL_NAME_MAX], last[CONSUL_NAME_MAX];
};

static bool is_error(const struct ca_error *error, enum err err)
{
    return strcmp(error->name, err_name(err)) == 0;
}

/* ---- the queues, under the lock -------------------------------------------------------------- */

static uint64_t grace_ms(void)
{
    return GRACE_MS + random_u64() % GRACE_MS;
}

static void enqueue(struct cleanup_pool *pool, struct hash_table *queue, struct cleanup *cleanup,
                    uint64_t wait_ms)
{
    cleanup->queue = queue;
    cleanup->due_ms = clock_now_ms() + wait_ms;
    hash_table_add(queue, &cleanup->queue_link, SPAN(cleanup->id, sizeof cleanup->id), cleanup);
    pthread_cond_signal(&pool->has_work);
}

/* Takes a session that is due from the queue. If there is none, returns NULL and lowers *due_ms to
 * the time at which the next session will be due. */
static struct cleanup *dequeue(struct hash_table *queue, uint64_t *due_ms)
{
    struct cleanup *best = hash_table_oldest(queue), *other = best;
    if (best == NULL)
        return NULL;
    for (int i = 1; i < CHOICES_MAX && (other = hash_table_newer(&other->queue_link)) != NULL; i++)
        best = other->due_ms < best->due_ms ? other : best;
    *due_ms = min_u64(*due_ms, best->due_ms);
    if (best->due_ms > clock_now_ms())
        return NULL;
    hash_table_remove(queue, &best->queue_link);
    best->queue = NULL;
    return best;
}

static void drop(struct cleanup_pool *pool, struct cleanup *cleanup)
{
    hash_table_remove(&pool->sessions, &cleanup->link);
    if (cleanup->queue == NULL)
        return;
    hash_table_remove(cleanup->queue, &cleanup->queue_link);
    bytes_free(cleanup);
}

/* Counts a failure and schedules a retry. Only failures number 1, 2, 4, 8 and so on are logged.
 * ERR_DENIED is not logged before the fourth failure, because another gateway may have permission
 * to write the keys. */
static void note_failure(struct cleanup_pool *pool, struct cleanup *cleanup,
                         const struct ca_error *error)
{
    uint32_t count = ++cleanup->failures;
    if ((count & (count - 1)) == 0 && (count > 2 || !is_error(error, ERR_DENIED)) && !pool->stops)
        log_warn("session_cleanup_failed", kv_span("session", cleanup->link.key),
                 kv_text("error", error->name), kv_text("reason", error->detail));
    cleanup->goes_singly = cleanup->part_count > 1 || cleanup->has_more;
    enqueue(pool, &pool->failed, cleanup, min_u64((uint64_t)count * RETRY_MS, RETRY_MAX_MS));
}

/* Requeues a session after an attempt. A fully cleaned session is requeued too, but is normally
 * removed by cleanup_pool_remove long before it is due again. */
static void schedule_again(struct cleanup_pool *pool, struct cleanup *cleanup,
                           const struct ca_error *error)
{
    if (cleanup->goes_singly) {
        memcpy(cleanup->after, cleanup->last, sizeof cleanup->after);
        cleanup->goes_singly = cleanup->last[0] != '\0';
        enqueue(pool, &pool->failed, cleanup, 0);
    } else if (error->code == CA_OK && !cleanup->has_more) {
        enqueue(pool, &pool->failed, cleanup, RETRY_MAX_MS);
    } else if (error->code == CA_OK || error->code == CA_CONFLICT) {
        enqueue(pool, &pool->fresh, cleanup, error->code == CA_OK ? 0 : grace_ms());
    } else if (plan_run_is_too_large(cleanup->part_count, error)) {
        cleanup->part_max = cleanup->part_count / 2;
        enqueue(pool, &pool->fresh, cleanup, 0);
    } else {
        note_failure(pool, cleanup, error);
    }
}

static void wait_for_work(struct cleanup_pool *pool, uint64_t due_ms)
{
    uint64_t wait_ms = min_u64(sub_or_zero(due_ms, clock_now_ms()), RETRY_MAX_MS);
    uint64_t until_us = clock_now_us() + wait_ms * 1000;
    struct timespec until = {(time_t)(until_us / 1000000), (long)(until_us % 1000000 * 1000)};
    pthread_cond_clockwait(&pool->has_work, &pool->lock, CLOCK_MONOTONIC, &until);
}

/* ---- a thread -------------------------------------------------------------------------------- */

static void finish(struct cleanup_thread *thread, struct cleanup *cleanup,
                   const struct ca_error *error)
{
    struct cleanup_pool *pool = thread->pool;
    thread->is_outdated |= is_error(error, ERR_HISTORY);
    pthread_mutex_lock(&pool->lock);
    if (cleanup->link.owner == NULL)
        bytes_free(cleanup);
    else
        schedule_again(pool, cleanup, error);
    pthread_mutex_unlock(&pool->lock);
}

static enum err build(struct plan *plan, void *owner)
{
    struct cleanup *cleanup = owner;
    struct span id = SPAN(cleanup->id, sizeof cleanup->id);
    return cleanup->goes_singly ? session_plan_clean_one(plan, id, cleanup->after, cleanup->last)
                                : session_plan_clean(plan, id);
}

/* Returns true if a put is in flight. */
static bool send_put(struct ca *ca, struct cleanup *cleanup, struct ca_error *error)
{
    SCOPED(plan) plan = {.part_max = cleanup->part_max};
    SCOPED(bytes) body = {0};
    uint64_t number = 0;
    seen_forget(ca);
    plan_run_build(ca, &(struct plan_job){.build = build, .owner = cleanup}, &plan, &body, error);
    cleanup->part_count = plan.part_count;
    cleanup->has_more = plan.has_more;
    if (error->code != CA_OK || body.size == 0)
        return false;
    if (ca_put_body(ca, NULL, (struct ca_bytes){body.data, body.size}, cleanup, &number) != CA_OK) {
        *error = *ca_last_error(ca);
        return false;
    }
    put_order_waive(ca, number);
    return true;
}

/* Starts an attempt to clean a session. The handle is replaced only while it has no put in
 * flight. */
static void begin(struct cleanup_thread *thread, struct cleanup *cleanup)
{
    struct ca_error error = {.code = CA_NOMEM};
    cleanup->last[0] = '\0';
    if (thread->in_flight == 0 && thread->is_outdated) {
        cluster_handle_close(&thread->handle);
        thread->is_outdated = false;
    }
    struct ca *ca = thread->in_flight > 0 ? thread->handle.ca : cluster_handle_get(&thread->handle);
    if (ca != NULL && send_put(ca, cleanup, &error))
        thread->in_flight++;
    else
        finish(thread, cleanup, &error);
}

static void finish_puts(struct cleanup_thread *thread, uint32_t wait_ms)
{
    struct ca_result result;
    ca_poll(thread->handle.ca, wait_ms);
    for (; ca_next(thread->handle.ca, &result) == CA_OK; thread->in_flight--)
        finish(thread, result.token, &result.error);
}

static bool may_begin(const struct cleanup_thread *thread)
{
    return thread->in_flight == 0 || (thread->in_flight < IN_FLIGHT_MAX && !thread->is_outdated &&
                                      !cluster_handle_is_outdated(&thread->handle));
}

/* Sets *cleanup to the next session to clean, or to NULL if none can be started now. If there is no
 * such session and no put is in flight, sleeps until there may be work. Returns false when the
 * thread should exit. */
static bool take(struct cleanup_thread *thread, struct cleanup **cleanup)
{
    struct cleanup_pool *pool = thread->pool;
    uint64_t due_ms = UINT64_MAX;
    bool has_room = may_begin(thread);
    pthread_mutex_lock(&pool->lock);
    bool stops = pool->stops;
    *cleanup = has_room && !stops ? dequeue(&pool->fresh, &due_ms) : NULL;
    if (*cleanup == NULL && has_room && !stops && thread->in_flight < FAILED_IN_FLIGHT_MAX)
        *cleanup = dequeue(&pool->failed, &due_ms);
    if (*cleanup != NULL)
        pthread_cond_signal(&pool->has_work); /* wake another thread for the next session */
    else if (thread->in_flight == 0 && !stops)
        wait_for_work(pool, due_ms);
    pthread_mutex_unlock(&pool->lock);
    return !stops || thread->in_flight > 0;
}

static int run(void *self)
{
    struct cleanup_thread *thread = self;
    for (struct cleanup *cleanup; take(thread, &cleanup);) {
        if (cleanup != NULL)
            begin(thread, cleanup);
        if (thread->in_flight > 0)
            finish_puts(thread, cleanup != NULL ? 0 : POLL_MS);
    }
    cluster_handle_close(&thread->handle);
    return 0;
}

/* ---- public ---------------------------------------------------------------------------------- */

enum err cleanup_pool_open(struct cleanup_pool *pool, const struct cluster_access *access)
{
    pthread_mutex_init(&pool->lock, NULL);
    pthread_cond_init(&pool->has_work, NULL);
    pool->is_open = true;
    for (size_t i = 0; i < COUNT_OF(pool->threads); i++) {
        struct cleanup_thread *thread = &pool->threads[i];
        thread->pool = pool;
        thread->handle =
            (struct cluster_handle){.access = access, .options.timeout_ms = TIMEOUT_MS, .only = -1};
        TRY(worker_start(&thread->worker, "cleanup", run, thread));
    }
    return ERR_NONE;
}

void cleanup_pool_stop(struct cleanup_pool *pool)
{
    if (!pool->is_open)
        return;
    pthread_mutex_lock(&pool->lock);
    pool->stops = true;
    pthread_cond_broadcast(&pool->has_work);
    pthread_mutex_unlock(&pool->lock);
}

void cleanup_pool_close(struct cleanup_pool *pool)
{
    if (!pool->is_open)
        return;
    cleanup_pool_stop(pool);
    for (size_t i = 0; i < COUNT_OF(pool->threads); i++)
        worker_join(&pool->threads[i].worker);
    while (pool->sessions.count > 0)
        drop(pool, hash_table_oldest(&pool->sessions));
    pthread_cond_destroy(&pool->has_work);
    pthread_mutex_destroy(&pool->lock);
    pool->is_open = false;
}

void cleanup_pool_add(struct cleanup_pool *pool, struct span id)
{
    pthread_mutex_lock(&pool->lock);
    if (hash_table_find(&pool->sessions, id) == NULL) {
        struct cleanup *cleanup = bytes_zeroed(1, sizeof *cleanup);
        memcpy(cleanup->id, id.data, sizeof cleanup->id);
        hash_table_add(&pool->sessions, &cleanup->link, SPAN(cleanup->id, id.size), cleanup);
        enqueue(pool, &pool->fresh, cleanup, grace_ms());
    }
    pthread_mutex_unlock(&pool->lock);
}

void cleanup_pool_remove(struct cleanup_pool *pool, struct span id)
{
    pthread_mutex_lock(&pool->lock);
    struct cleanup *cleanup = hash_table_find(&pool->sessions, id);
    if (cleanup != NULL)
        drop(pool, cleanup);
    pthread_mutex_unlock(&pool->lock);
}
