/* machine_cache.h - caches the list of all consumers and the status of each client machine, for the
 * overview and the metrics.
 *
 * A dedicated thread reads this list, so that a member that does not reply delays no request. The
 * thread goes idle when no request has needed the list for two minutes. */
#ifndef GATEWAY_CLUSTER_MACHINE_CACHE_H
#define GATEWAY_CLUSTER_MACHINE_CACHE_H

#include "common/worker.h"
#include "delivery/machines/machine_list.h"
#include "gateway/cluster/cluster_handle.h"

/* The result of one read, which is freed when its last user releases it. */
struct machine_snapshot {
    struct machine_list list;
    struct bytes late_databases; /* their identities, without separators */
    uint32_t users;              /* atomic */
};

struct machine_cache {
    pthread_mutex_t lock;
    pthread_cond_t has_changed;
    struct worker worker;
    struct cluster_handle handle;    /* used only by the cache's thread */
    struct machine_snapshot *newest; /* NULL before the first read and after a failed read */
    uint64_t began_ms, ended_ms;     /* start and end of the last read; 0 before the first */
    uint64_t wanted_ms;              /* when a request last needed the list, or 0 if never */
    uint64_t peeked_ms;              /* when a stream last asked about relays */
    uint64_t woken_ms;               /* when a request last woke the idle thread */
    bool stops;
};

MUST_USE enum err machine_cache_open(struct machine_cache *cache,
                                     const struct cluster_access *access);
void machine_cache_close(struct machine_cache *cache);

/* Returns the list of machines, or NULL if no list from the last 15 s is cached. The machines'
 * `version` fields are not filled in. The list is borrowed until machine_cache_release. The list is
 * empty if the nodes run a release that cannot provide it, or the gateway may not read it. Waits
 * only if the thread was idle, and for at most 2 s. */
const struct machine_list *machine_cache_acquire(struct machine_cache *cache);

/* Waits like machine_cache_acquire, for the next function. */
void machine_cache_wake(struct machine_cache *cache);

/* Returns true if the relay of one of these databases is down or holds rows back, or if the cluster
 * has not answered. `identities` has DATABASE_IDENTITY_SIZE bytes for each. This does not wait. */
bool machine_cache_has_late_relay(struct machine_cache *cache, struct span identities);

/* `list` may be NULL. */
void machine_cache_release(const struct machine_list *list);

#endif
