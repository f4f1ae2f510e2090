/* log_values_test.c - damage to the list of references is found before a trim relies on it. */
#include "storage/keys/collection.h"
#include "storage/state/state_check.h"
#include "tests/kit/storage_kit.h"

/* Two keys have references, one of them after an older reference. */
static void fill(struct state *state)
{
    static const char *const keys[] = {"a", "b", "a"};
    static const uint8_t hash[HASH_SIZE];
    for (uint64_t id = 1; id <= COUNT_OF(keys); id++) {
        SCOPED(collection) collection = {0};
        struct change change = {.has_key = true, .key = SPAN_TEXT(keys[id - 1])};
        collection_add(&collection, &change, id, 1, hash, (struct value_ref){.index = id});
        CHECK(collection_write(&collection, &state->keys) == ERR_NONE);
    }
}

static enum err check_after(const char *sql)
{
    struct kit kit = kit_make();
    struct state state = {0};
    CHECK(state_open(&state, kit_path(&kit, "state.db")) == ERR_NONE);
    CHECK(state_begin(&state) == ERR_NONE);
    fill(&state);
    CHECK(store_run(&state.store, sql) == ERR_NONE);
    CHECK(store_commit(&state.store) == ERR_NONE);
    state_close(&state);
    enum err err = state_check_file(kit_path(&kit, "state.db"));
    kit_drop(&kit);
    return err;
}

TEST(a_reference_that_is_not_listed_is_damage)
{
    CHECK(check_after("DELETE FROM value_refs WHERE idx = 1") == ERR_NONE);
    CHECK(check_after("DELETE FROM value_refs WHERE idx = 2") == ERR_CORRUPT);
    CHECK(check_after("DROP TABLE value_refs") == ERR_CORRUPT);
}

TEST(a_damaged_row_of_the_list_is_found_even_if_its_key_was_overwritten)
{
    CHECK(check_after("UPDATE value_refs SET crc = crc + 1 WHERE idx = 1") == ERR_CORRUPT);
    CHECK(check_after("UPDATE value_refs SET key = x'63' WHERE idx = 3") == ERR_CORRUPT);
}

TEST_MAIN()
