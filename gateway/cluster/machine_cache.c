#include "gateway/cluster/machine_cache.h"

#include "common/clock.h"
#include "gateway/cluster/cluster_summary.h"
#include "protocol/tables/relay_reports.h"
#include "protocol/tables/table_sources.h"

enum {
    AGE_MAX_MS = 15000,
    REFRESH_MS = 5000,
    /* The refresh interval if the list is small and has been requested since the last read
     * began, or if pages wait for a relay. */
    QUICK_REFRESH_MS = 1000,
    SMALL_LIST = 1000,
    REST_MS = 120000,
    FIRST_READ_MS = 2000,
    TIMEOUT_MS = 3000,
};

static void release(struct machine_snapshot *snapshot)
{
    if (snapshot == NULL || __atomic_sub_fetch(&snapshot->users, 1, __ATOMIC_ACQ_REL) > 0)
        return;
    machine_list_close(&snapshot->list);
    bytes_close(&snapshot->late_databases);
    bytes_free(snapshot);
}

/* A cluster that has just started calls nobody silent, but its rows are as old as its outage. */
static bool is_late(const struct machine_list *list, const struct ca_consumer_info *relay)
{
    return (relay->flags & RELAY_REPORTS_LATE) != 0 ||
           machine_list_relay_state(list, relay) == MACHINE_SILENT ||
           (list->presence.is_starting && (relay->flags & CA_REPORT_PRESENCE) != 0 &&
            presence_map_find(&list->presence, relay->name).age_ms == UINT64_MAX);
}

static void find_late_relays(struct machine_snapshot *snapshot)
{
    const struct ca_consumer_page *all = &snapshot->list.consumers.list.all;
    for (const struct ca_consumer_info *info = all->at; info < all->at + all->count; info++)
        if (relay_reports_has_prefix(info->prefix) && info->detail != NULL &&
            strlen(info->detail) == DATABASE_IDENTITY_SIZE && is_late(&snapshot->list, info))
            bytes_append(&snapshot->late_databases, info->detail, DATABASE_IDENTITY_SIZE);
}

static struct machine_snapshot *read_snapshot(struct cluster_handle *handle)
{
    struct ca *ca = cluster_handle_get(handle);
    if (ca == NULL)
        return NULL;
    struct machine_snapshot *snapshot = bytes_zeroed(1, sizeof *snapshot);
    snapshot->users = 1;
    snapshot->list.checks_relays = true;
    enum ca_code code = machine_list_read(&snapshot->list, ca);
    if (code == CA_OK) {
        find_late_relays(snapshot);
        return snapshot;
    }
    machine_list_close(&snapshot->list);
    if (cluster_summary_is_acceptable(ca, code))
        return snapshot;
    release(snapshot);
    cluster_handle_close(handle); /* reopen later, in case the log was restored */
    return NULL;
}

static void wait_until(struct machine_cache *cache, uint64_t until_ms)
{
    struct timespec until = {(time_t)(until_ms / 1000), (long)(until_ms % 1000 * 1000000)};
    pthread_cond_clockwait(&cache->has_changed, &cache->lock, CLOCK_MONOTONIC, &until);
}

static bool is_resting(const struct machine_cache *cache)
{
    uint64_t used_ms = max_u64(cache->wanted_ms, cache->peeked_ms);
    return used_ms == 0 || clock_now_ms() > used_ms + REST_MS;
}

/* Returns when the next read is due. After a slow read, the next read begins early enough to finish
 * before the cached list is older than AGE_MAX_MS. */
static uint64_t due_ms(const struct machine_cache *cache)
{
    bool is_small =
        cache->newest == NULL || cache->newest->list.consumers.list.all.count <= SMALL_LIST;
    bool has_stale_pages =
        cache->peeked_ms != 0 && (cache->newest == NULL || cache->newest->late_databases.size > 0);
    bool was_used = cache->wanted_ms >= cache->began_ms || has_stale_pages;
    uint64_t spare_ms = sub_or_zero(AGE_MAX_MS, 3 * (cache->ended_ms - cache->began_ms));
    uint64_t pause_ms = is_small && was_used ? 0 : min_u64(spare_ms, REFRESH_MS);
    return cache->ended_ms + max_u64(pause_ms, QUICK_REFRESH_MS);
}

/* The lock is released during the read. */
static void refresh(struct machine_cache *cache)
{
    uint64_t began_ms = clock_now_ms();
    pthread_mutex_unlock(&cache->lock);
    struct machine_snapshot *snapshot = read_snapshot(&cache->handle);
    pthread_mutex_lock(&cache->lock);
    release(cache->newest);
    cache->newest = snapshot;
    cache->began_ms = began_ms;
    cache->ended_ms = clock_now_ms();
    pthread_cond_broadcast(&cache->has_changed);
}

static int run(void *self)
{
    struct machine_cache *cache = self;
    pthread_mutex_lock(&cache->lock);
    while (!cache->stops) {
        if (is_resting(cache))
            pthread_cond_wait(&cache->has_changed, &cache->lock);
        else if (clock_now_ms() < due_ms(cache))
            wait_until(cache, due_ms(cache));
        else
            refresh(cache);
    }
    pthread_mutex_unlock(&cache->lock);
    return 0;
}

static bool is_recent(const struct machine_cache *cache)
{
    return cache->ended_ms > 0 && clock_now_ms() <= cache->began_ms + AGE_MAX_MS;
}

enum err machine_cache_open(struct machine_cache *cache, const struct cluster_access *access)
{
    pthread_mutex_init(&cache->lock, NULL);
    pthread_cond_init(&cache->has_changed, NULL);
    cache->handle =
        (struct cluster_handle){.access = access, .options.timeout_ms = TIMEOUT_MS, .only = -1};
    return worker_start(&cache->worker, "machines", run, cache);
}

void machine_cache_close(struct machine_cache *cache)
{
    if (cache->handle.access == NULL)
        return;
    pthread_mutex_lock(&cache->lock);
    cache->stops = true;
    pthread_cond_broadcast(&cache->has_changed);
    pthread_mutex_unlock(&cache->lock);
    worker_join(&cache->worker);
    cluster_handle_close(&cache->handle);
    release(cache->newest);
    pthread_cond_destroy(&cache->has_changed);
    pthread_mutex_destroy(&cache->lock);
}

const struct machine_list *machine_cache_acquire(struct machine_cache *cache)
{
    pthread_mutex_lock(&cache->lock);
    if (is_resting(cache))
        cache->woken_ms = clock_now_ms();
    cache->wanted_ms = clock_now_ms();
    pthread_cond_broadcast(&cache->has_changed);
    while (!is_recent(cache) && clock_now_ms() < cache->woken_ms + FIRST_READ_MS)
        wait_until(cache, cache->woken_ms + FIRST_READ_MS);
    struct machine_snapshot *snapshot = is_recent(cache) ? cache->newest : NULL;
    if (snapshot != NULL)
        __atomic_add_fetch(&snapshot->users, 1, __ATOMIC_RELAXED);
    pthread_mutex_unlock(&cache->lock);
    return snapshot != NULL ? &snapshot->list : NULL;
}

void machine_cache_wake(struct machine_cache *cache)
{
    pthread_mutex_lock(&cache->lock);
    bool rests = is_resting(cache);
    pthread_mutex_unlock(&cache->lock);
    if (rests)
        machine_cache_release(machine_cache_acquire(cache));
}

bool machine_cache_has_late_relay(struct machine_cache *cache, struct span identities)
{
    if (identities.size == 0)
        return false;
    pthread_mutex_lock(&cache->lock);
    if (is_resting(cache))
        pthread_cond_broadcast(&cache->has_changed);
    cache->peeked_ms = clock_now_ms();
    bool has = cache->newest == NULL;
    const struct bytes *late = cache->newest != NULL ? &cache->newest->late_databases : NULL;
    for (size_t at = 0; late != NULL && at < late->size; at += DATABASE_IDENTITY_SIZE)
        has |= memmem(identities.data, identities.size, late->data + at, DATABASE_IDENTITY_SIZE) !=
               NULL;
    pthread_mutex_unlock(&cache->lock);
    return has;
}

/* The cast is valid because `list` is the first member of struct machine_snapshot. */
void machine_cache_release(const struct machine_list *list)
{
    release((struct machine_snapshot *)(uintptr_t)list);
}
