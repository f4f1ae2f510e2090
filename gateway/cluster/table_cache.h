/* table_cache.h - caches the cluster's members, settings and other tables for the health checks of
 * doctor_rules.h. They are read at most about once a second.
 *
 * The cache has its own client handle with a short timeout, so that a node that has just died does
 * not delay the report of its death. */
#ifndef GATEWAY_CLUSTER_TABLE_CACHE_H
#define GATEWAY_CLUSTER_TABLE_CACHE_H

#include "gateway/cluster/cluster_handle.h"
#include "doctor/doctor_facts.h"

#include <pthread.h>

struct table_cache {
    pthread_mutex_t lock;
    struct cluster_handle handle;
    struct doctor_tables *tables; /* NULL until the first successful read */
    struct doctor_facts facts;    /* points into `tables` */
    uint64_t read_ms;             /* when the tables were read */
    uint64_t due_ms;              /* when the next read is due */
};

void table_cache_open(struct table_cache *cache, const struct cluster_access *access);
void table_cache_close(struct table_cache *cache);

/* Locks the cache, and returns the cached tables as a struct doctor_facts whose `nodes` field is
 * not set. The tables are borrowed until table_cache_unlock. If `refresh` is true and a read is
 * due, the function blocks while it reads the tables again. If the read fails, the previous tables
 * are returned until they are 15 s old. The list of consumers in the result is taken from
 * `machines`, which may be NULL. */
struct doctor_facts table_cache_lock(struct table_cache *cache, const struct machine_list *machines,
                                     bool refresh);
void table_cache_unlock(struct table_cache *cache);

#endif
