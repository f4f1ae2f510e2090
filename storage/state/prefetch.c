#include "storage/state/prefetch.h"

#include "common/worker.h"
#include "storage/file/pragma.h"

#include <sys/resource.h>

enum {
    KEYS_MIN = 256, /* with fewer keys, prefetching is not worth starting the threads */
    SAMPLE_PARTS = 32,
    SAMPLE_WAITS = 8,
    THREADS = 8,
    CACHE_KIB = 256,
};

struct prefetch {
    const char *path;
    const struct prefetch_parts *parts;
    _Atomic uint32_t next; /* the number of the next part that a thread takes */
};

/* Returns how often this thread has blocked. Yielding the processor does not count. */
static long waits_of_thread(void)
{
    struct rusage usage = {0};
    (void)getrusage(RUSAGE_THREAD, &usage);
    return usage.ru_nvcsw;
}

/* Reads parts until none are left. A single transaction avoids locking the file for each part. */
static enum err read_parts(struct prefetch *prefetch)
{
    const struct prefetch_parts *parts = prefetch->parts;
    SCOPED(state) state = {0};
    TRY(state_open_reader(&state, prefetch->path));
    TRY(pragma_set_cache(state.store.db, CACHE_KIB));
    TRY(store_run(&state.store, "BEGIN"));
    for (uint32_t number; (number = prefetch->next++) < parts->count;)
        TRY(parts->read(parts->owner, &state, number));
    return ERR_NONE;
}

static int run(void *prefetch)
{
    return read_parts(prefetch) != ERR_NONE;
}

static enum err read_key(const void *names, struct state *state, uint32_t number)
{
    struct state_key row;
    return state_keys_read(&state->keys, string_table_text(names, number), &row);
}

static enum err read_outcomes(const void *first, struct state *state, uint32_t number)
{
    uint64_t from = *(const uint64_t *)first + (uint64_t)number * OUTCOME_PACKS_ROWS;
    return outcome_packs_touch(&state->packs, from, from + OUTCOME_PACKS_ROWS);
}

/* ---- public, in header order ---------------------------------------------------------------- */

bool prefetch_is_needed(struct state *state, const struct prefetch_parts *parts)
{
    uint32_t waited = 0;
    if (parts->count < SAMPLE_PARTS)
        return false;
    for (uint64_t i = 0; i < SAMPLE_PARTS && waited < SAMPLE_WAITS; i++) {
        long before = waits_of_thread();
        if (parts->read(parts->owner, state, (uint32_t)(i * parts->count / SAMPLE_PARTS)) !=
            ERR_NONE)
            return false;
        waited += waits_of_thread() > before;
    }
    return waited == SAMPLE_WAITS;
}

void prefetch_run(const struct state *state, const struct prefetch_parts *parts)
{
    struct prefetch prefetch = {.path = state->store.path, .parts = parts};
    struct worker workers[THREADS] = {0};
    for (size_t i = 0; i < THREADS; i++)
        if (worker_start(&workers[i], "prefetch", run, &prefetch) != ERR_NONE)
            break;
    for (size_t i = 0; i < THREADS; i++)
        worker_join(&workers[i]);
}

struct prefetch_parts prefetch_parts_of_keys(const struct string_table *names)
{
    return (struct prefetch_parts){names->count < KEYS_MIN ? 0 : names->count, read_key, names};
}

struct prefetch_parts prefetch_parts_of_outcomes(const uint64_t *first, uint64_t last)
{
    uint64_t count = last < *first ? 0 : (last - *first) / OUTCOME_PACKS_ROWS + 1;
    return (struct prefetch_parts){count < UINT32_MAX ? (uint32_t)count : 0, read_outcomes, first};
}
