#include "gateway/cluster/table_cache.h"

#include "common/clock.h"

enum { FRESH_MS = 900, TIMEOUT_MS = 1000, TIMEOUT_MAX_MS = 4000, PATIENCE_MS = 400 };
enum { AGE_MAX_MS = 15000 };

static void free_tables(struct doctor_tables *tables)
{
    if (tables != NULL)
        doctor_tables_close(tables);
    bytes_free(tables);
}

static void read_tables(struct table_cache *cache, const struct ca_consumer_page *consumers)
{
    static const struct ca_consumer_page none;
    struct doctor_tables *tables = bytes_zeroed(1, sizeof *tables);
    struct doctor_facts facts = {0};
    tables->known_consumers = consumers != NULL ? consumers : &none;
    bool is_new = cache->handle.ca == NULL;
    struct ca *ca = cluster_handle_get(&cache->handle);
    if (ca != NULL && doctor_ask_tables(ca, tables, &facts)) {
        free_tables(cache->tables);
        cache->tables = tables;
        cache->facts = facts;
        cache->read_ms = clock_now_ms();
    } else {
        free_tables(tables);
    }
    /* Double the timeout if a new handle fails: it may need longer to connect to a distant node. */
    uint32_t *timeout_ms = &cache->handle.options.timeout_ms;
    *timeout_ms = is_new && facts.settings == NULL
                      ? (uint32_t)min_u64(2ULL * *timeout_ms, TIMEOUT_MAX_MS)
                      : TIMEOUT_MS;
    if (facts.settings == NULL)
        cluster_handle_close(&cache->handle); /* reopen later, in case the log was restored */
    cache->due_ms = clock_now_ms() + FRESH_MS;
}

void table_cache_open(struct table_cache *cache, const struct cluster_access *access)
{
    pthread_mutex_init(&cache->lock, NULL);
    cache->handle =
        (struct cluster_handle){.access = access,
                                .options = {.timeout_ms = TIMEOUT_MS, .patience_ms = PATIENCE_MS},
                                .only = -1};
}

void table_cache_close(struct table_cache *cache)
{
    if (cache->handle.access == NULL)
        return;
    cluster_handle_close(&cache->handle);
    free_tables(cache->tables);
    pthread_mutex_destroy(&cache->lock);
}

struct doctor_facts table_cache_lock(struct table_cache *cache, const struct machine_list *machines,
                                     bool refresh)
{
    const struct ca_consumer_page *consumers =
        machines != NULL ? &machines->consumers.list.all : NULL;
    pthread_mutex_lock(&cache->lock);
    if (refresh && clock_now_ms() >= cache->due_ms)
        read_tables(cache, consumers);
    struct doctor_facts facts =
        clock_now_ms() <= cache->read_ms + AGE_MAX_MS ? cache->facts : (struct doctor_facts){0};
    facts.machines = machines;
    facts.consumers = consumers;
    return facts;
}

void table_cache_unlock(struct table_cache *cache)
{
    pthread_mutex_unlock(&cache->lock);
}
