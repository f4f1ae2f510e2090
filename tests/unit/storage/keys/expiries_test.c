/* expiries_test.c - which keys are chosen when more are due than one batch holds. */
#include "storage/keys/expiries.h"

#include "protocol/wire.h"
#include "tests/kit/storage_kit.h"

enum { BATCH = 4096, KEYS_MAX = 40000, NOW_TS = 1000000 };

struct fixture {
    struct kit kit;
    struct state state;
    uint32_t last_id;
    uint8_t deleted[KEYS_MAX + 1]; /* by id: how often the batch has the key */
};

static void fixture_open(struct fixture *it)
{
    *it = (struct fixture){.kit = kit_make()};
    CHECK(state_open(&it->state, kit_path(&it->kit, "state.db")) == ERR_NONE);
    CHECK(state_begin(&it->state) == ERR_NONE);
    CHECK(key_tables_create(&it->state.tables) == ERR_NONE);
}

/* Adds keys that consist of their ids, and returns the last id. */
static uint32_t add_keys(struct fixture *it, uint32_t count, uint64_t due_ts, uint64_t ttl_s)
{
    static const uint8_t hash[HASH_SIZE];
    uint8_t ttl[sizeof ttl_s];
    save_u64(ttl, ttl_s);
    while (count-- > 0) {
        SCOPED(bytes) row = {0};
        char text[16];
        uint32_t id = ++it->last_id;
        snprintf(text, sizeof text, "%06u", id);
        const struct change change = {.has_key = true, .key = SPAN(text, 6)};
        const struct key_row listed = {id, due_ts, change.key, SPAN(ttl, sizeof ttl)};
        change_row_encode(id, 1, hash, &change, &row);
        CHECK(state_keys_put(&it->state.keys, change.key,
                             &(struct state_key){id, false, bytes_span(&row)}) == ERR_NONE);
        CHECK(key_tables_write(&it->state.tables, KEY_EXPIRY_ADD, &listed) == ERR_NONE);
    }
    return it->last_id;
}

static void note_deletions(struct fixture *it, struct span bodies)
{
    struct wire_value body;
    while (wire_next(&bodies, &body)) {
        struct change_walk walk;
        struct change change;
        change_walk_begin(&walk, body.bytes);
        while (change_walk_next(&walk, &change)) {
            char text[7] = {0};
            memcpy(text, change.key.data, 6);
            CHECK_NUMBER(++it->deleted[strtoul(text, NULL, 10)], 1);
        }
    }
}

/* Fills `deleted` from one batch, and closes the state. */
static void find_batch(struct fixture *it, uint64_t leading_ms)
{
    SCOPED(collection) unflushed = {0};
    SCOPED(expiry_batch) batch = {0};
    struct applied_times applied = {0};
    const struct expiry_clocks clocks = {NOW_TS, 100000, leading_ms, &applied};
    uint64_t again_ms;
    collection_clear(&unflushed, (const uint8_t[HASH_KEY_SIZE]){1});
    applied_times_add(&applied, 0, it->last_id);
    CHECK(store_commit(&it->state.store) == ERR_NONE);
    CHECK(expiries_find(&unflushed, &it->state, &clocks, &batch, &again_ms) == ERR_NONE);
    note_deletions(it, bytes_span(&batch.bodies));
    state_close(&it->state);
    kit_drop(&it->kit);
}

TEST(a_lock_does_not_wait_for_keys_that_are_due_before_and_after_it)
{
    struct fixture it;
    fixture_open(&it);
    add_keys(&it, 2 * BATCH, NOW_TS - 3, 3600);
    add_keys(&it, 2 * BATCH, NOW_TS - 1, 3600);
    uint32_t lock = add_keys(&it, 1, NOW_TS - 2, 3);
    uint32_t living = add_keys(&it, 1, NOW_TS + 1, 3);
    find_batch(&it, 60000);
    CHECK(it.deleted[lock] && !it.deleted[living]);
    CHECK(it.deleted[1] && it.deleted[BATCH] && !it.deleted[2 * BATCH]);
}

TEST(a_lock_does_not_wait_for_keys_that_an_election_has_postponed)
{
    struct fixture it;
    fixture_open(&it);
    uint32_t postponed = add_keys(&it, KEYS_MAX - 1, NOW_TS - 2, 3600);
    uint32_t lock = add_keys(&it, 1, NOW_TS - 1, 3);
    find_batch(&it, 5000);
    CHECK(it.deleted[lock] && !it.deleted[postponed]);
}

TEST(a_key_that_was_written_again_stays_in_either_search)
{
    static const uint8_t hash[HASH_SIZE];
    static const uint32_t renewed[] = {1, BATCH + 10};
    struct fixture it;
    fixture_open(&it);
    add_keys(&it, BATCH + 10, NOW_TS, 3);
    for (size_t i = 0; i < COUNT_OF(renewed); i++) {
        SCOPED(bytes) row = {0};
        char text[16];
        snprintf(text, sizeof text, "%06u", renewed[i]);
        const struct change change = {.has_key = true, .key = SPAN(text, 6)};
        change_row_encode(++it.last_id, 1, hash, &change, &row);
        CHECK(state_keys_put(&it.state.keys, change.key,
                             &(struct state_key){it.last_id, false, bytes_span(&row)}) == ERR_NONE);
    }
    find_batch(&it, 60000);
    CHECK(!it.deleted[1] && it.deleted[2] && it.deleted[BATCH + 9] && !it.deleted[BATCH + 10]);
}

TEST(a_batch_has_each_key_once)
{
    struct fixture it;
    fixture_open(&it);
    add_keys(&it, BATCH + 10, NOW_TS, 3);
    find_batch(&it, 60000);
    CHECK(memchr(it.deleted + 1, 0, it.last_id) == NULL);
}

TEST_MAIN()
