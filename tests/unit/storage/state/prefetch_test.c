/* prefetch_test.c - state.db in and out of the cache of the operating system. */
#include "storage/state/prefetch.h"

#include "common/clock.h"
#include "protocol/wire.h"
#include "storage/state/state_load.h"
#include "storage/state/waiting_keys.h"
#include "tests/kit/page_cache_kit.h"

enum { KEYS = 1024, ROW_BYTES = 3000 }; /* a page each */

static void add_names(struct string_table *names, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        char name[16];
        snprintf(name, sizeof name, "%04u", i * 389 % KEYS);
        string_table_add(names, SPAN_TEXT(name));
    }
}

/* Rows are stored in the order of their keys, so the order of add_names() jumps through the file.
 */
static void create_state(const char *path)
{
    static const uint8_t value[ROW_BYTES];
    SCOPED(state) state = {0};
    CHECK(state_open(&state, path) == ERR_NONE && state_begin(&state) == ERR_NONE);
    for (uint32_t i = 0; i < KEYS; i++) {
        char name[16];
        struct state_key row = {.id = i + 1, .row = SPAN(value, sizeof value)};
        snprintf(name, sizeof name, "%04u", i);
        CHECK(state_keys_put(&state.keys, SPAN_TEXT(name), &row) == ERR_NONE);
    }
    CHECK(store_commit(&state.store) == ERR_NONE && store_empty_wal(&state.store) == ERR_NONE);
}

static enum err read_part(const void *first_cold, struct state *state, uint32_t number)
{
    if (number >= *(const uint32_t *)first_cold)
        wait_as_for_a_disk();
    return ERR_NONE;
}

static bool is_needed_if_cold_from(uint32_t first_cold)
{
    return prefetch_is_needed(NULL, &(struct prefetch_parts){KEYS, read_part, &first_cold});
}

TEST(a_prefetch_is_needed_only_if_many_reads_wait)
{
    CHECK(is_needed_if_cold_from(0));
    CHECK(is_needed_if_cold_from(KEYS / 2));
    CHECK(!is_needed_if_cold_from(KEYS - KEYS / 16));
    CHECK(!is_needed_if_cold_from(KEYS));
}

TEST(the_pages_of_all_keys_are_cached_afterwards)
{
    struct kit kit = kit_make();
    SCOPED(state) state = {0};
    SCOPED(string_table) names = {0};
    add_names(&names, KEYS);
    create_state(kit_path(&kit, "state.db"));
    CHECK(state_open(&state, kit_path(&kit, "state.db")) == ERR_NONE);
    struct prefetch_parts keys = prefetch_parts_of_keys(&names);
    cache_evict(state.store.path);
    CHECK(prefetch_is_needed(&state, &keys));
    prefetch_run(&state, &keys);
    CHECK(cached_bytes(CACHE_READ) >= KEYS * KiB(4));
    size_t prefetched = cached_bytes(CACHE_READ);
    for (uint32_t i = 0; i < keys.count; i++)
        CHECK(keys.read(keys.owner, &state, i) == ERR_NONE);
    CHECK(cached_bytes(CACHE_READ) == prefetched);
    CHECK(state_begin(&state) == ERR_NONE);
    CHECK(state_commit(&state, &(struct apply_mark){.index = 1}, 1) == ERR_NONE);
    CHECK(store_empty_wal(&state.store) == ERR_NONE); /* no reader is left */
    state_close(&state);
    kit_drop(&kit);
}

TEST(the_keys_of_a_lookup_are_prefetched_only_after_slow_reads)
{
    struct kit kit = kit_make();
    SCOPED(state_source) source = {0};
    SCOPED(string_table) names = {0};
    SCOPED(bytes) keys = {0};
    add_names(&names, KEYS);
    for (uint32_t i = 0; i < KEYS; i++)
        wire_pack_text(&keys, string_table_text(&names, i));
    create_state(kit_path(&kit, "state.db"));
    CHECK(state_open(&source.state, kit_path(&kit, "state.db")) == ERR_NONE);
    cache_evict(source.state.store.path);
    waiting_keys_of_lookup(&source, &(struct apply){0}, bytes_span(&keys));
    CHECK(cached_bytes(CACHE_READ) == 0);
    source.slow_us = clock_now_us();
    waiting_keys_of_lookup(&source, &(struct apply){0}, bytes_span(&keys));
    CHECK(cached_bytes(CACHE_READ) >= KEYS * KiB(4));
    state_source_close(&source);
    kit_drop(&kit);
}

enum { FIRST_INDEX = 1000000, OUTCOMES = 512 * OUTCOME_PACKS_ROWS, OUTCOME_BYTES = 53 };

static void create_outcomes_with_damaged_first_pack(const char *path)
{
    SCOPED(state) state = {0};
    struct apply_mark mark = apply_empty_mark();
    CHECK(state_open(&state, path) == ERR_NONE && state_begin(&state) == ERR_NONE);
    for (uint64_t i = 0; i < OUTCOMES; i++) {
        mark.index = FIRST_INDEX + i;
        CHECK(state_add_outcome(&state, &(struct outcome){.index = mark.index}) == ERR_NONE);
    }
    CHECK(store_run(&state.store, "UPDATE outcomes SET crc = crc + 1"
                                  " WHERE first = (SELECT min(first) FROM outcomes)") == ERR_NONE);
    CHECK(state_commit(&state, &mark, 1) == ERR_NONE && store_empty_wal(&state.store) == ERR_NONE);
}

/* The load ends at the damaged pack, so only the prefetch can have read the others. */
TEST(a_start_reads_all_outcomes_before_it_loads_the_first)
{
    static const uint8_t key[HASH_KEY_SIZE];
    static struct apply apply;
    struct kit kit = kit_make();
    SCOPED(state) state = {0};
    create_outcomes_with_damaged_first_pack(kit_path(&kit, "state.db"));
    cache_evict(kit_path(&kit, "state.db"));
    apply_open(&apply, key);
    CHECK(state_load_from(kit.dir, &state, &apply) == ERR_CORRUPT);
    CHECK(cached_bytes(CACHE_READ) >= (size_t)OUTCOMES * OUTCOME_BYTES);
    apply_close(&apply);
    state_close(&state);
    kit_drop(&kit);
}

TEST_MAIN()
