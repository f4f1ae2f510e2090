#include "storage/state/key_prefetch.h"

#include "common/worker.h"
#include "storage/file/pragma.h"

#include <sys/resource.h>

enum {
    KEYS_MIN = 256, /* fewer are not worth the threads */
    SAMPLE_KEYS = 32,
    SAMPLE_WAITS = 8,
    THREADS = 8,
    CACHE_KIB = 256,
};

struct prefetch {
    const struct store *store;
    const struct string_table *names;
    _Atomic uint32_t next; /* the number of the next name that a thread takes */
};

/* Yielding the processor does not count. */
static long waits_of_thread(void)
{
    struct rusage usage = {0};
    (void)getrusage(RUSAGE_THREAD, &usage);
    return usage.ru_nvcsw;
}

static enum err look_up_names(struct prefetch *prefetch, struct state_keys *keys)
{
    struct state_key row;
    for (uint32_t number; (number = prefetch->next++) < prefetch->names->count;)
        TRY(state_keys_read(keys, string_table_text(prefetch->names, number), &row));
    return ERR_NONE;
}

/* One transaction saves the locking for each key. */
static enum err open_and_look_up(struct prefetch *prefetch)
{
    SCOPED(store) store = {0};
    SCOPED(state_keys) keys = {0};
    TRY(store_open_reader(&store, prefetch->store->path, prefetch->store->schema));
    TRY(pragma_set_cache(store.db, CACHE_KIB));
    TRY(state_keys_open(&keys, &store, false));
    TRY(store_run(&store, "BEGIN"));
    return look_up_names(prefetch, &keys);
}

static int run(void *prefetch)
{
    return open_and_look_up(prefetch) != ERR_NONE;
}

bool key_prefetch_is_needed(struct state_keys *keys, const struct string_table *names)
{
    uint32_t waited = 0;
    if (names->count < KEYS_MIN)
        return false;
    for (uint32_t i = 0; i < SAMPLE_KEYS && waited < SAMPLE_WAITS; i++) {
        struct span name = string_table_text(names, i * (names->count / SAMPLE_KEYS));
        struct state_key row;
        long before = waits_of_thread();
        if (state_keys_read(keys, name, &row) != ERR_NONE)
            return false;
        waited += waits_of_thread() > before;
    }
    return waited == SAMPLE_WAITS;
}

void key_prefetch(const struct store *store, const struct string_table *names)
{
    struct prefetch prefetch = {.store = store, .names = names};
    struct worker workers[THREADS] = {0};
    for (size_t i = 0; i < THREADS; i++)
        if (worker_start(&workers[i], "prefetch", run, &prefetch) != ERR_NONE)
            break;
    for (size_t i = 0; i < THREADS; i++)
        worker_join(&workers[i]);
}
