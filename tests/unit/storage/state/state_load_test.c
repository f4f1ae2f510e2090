/* What apply reads from state.db is either correct or an error. */
#include "protocol/log/change.h"
#include "storage/state/state_check.h"
#include "storage/state/state_load.h"
#include "storage/flush/key_flush.h"
#include "storage/keys/tombstones.h"
#include "tests/kit/storage_kit.h"

static struct kit kit;
static struct state state;

static int set_up(void **unused)
{
    kit = kit_make();
    return state_open(&state, kit_path(&kit, "state.db")) != ERR_NONE;
}

static int tear_down(void **unused)
{
    state_close(&state);
    kit_drop(&kit);
    return 0;
}

/* Flushes one change. A size of 0 deletes the key. */
static void flush(const char *key, uint64_t id, size_t size)
{
    static const uint8_t zeros[100000];
    SCOPED(collection) collection = {0};
    const struct change change = {
        .has_key = true, .key = SPAN_TEXT(key), .removes = size == 0, .data = SPAN(zeros, size)};
    collection_add(&collection, &change, id, 1, zeros, (struct value_ref){0});
    CHECK(state_begin(&state) == ERR_NONE);
    CHECK(key_flush(&collection, &(struct past_base){0}, &state) == ERR_NONE);
    CHECK(tombstones_update(&state, &collection) == ERR_NONE);
    CHECK(store_commit(&state.store) == ERR_NONE);
}

static bool add_digit(void *owner, struct span key, struct key_version version)
{
    uint64_t *digits = owner;
    *digits = 10 * *digits + version.id;
    return true;
}

/* Returns the ids of all keys as decimal digits, or 0 after an error. */
static uint64_t walked_ids(void)
{
    uint64_t digits = 0;
    return state_load_keys(&state, SPAN_TEXT("a"), add_digit, &digits) == ERR_NONE ? digits : 0;
}

TEST(a_walk_reads_no_large_value_but_verifies_its_id)
{
    int pages, unused;
    flush("a", 1, 100000);
    flush("b", 2, 10);
    sqlite3_db_release_memory(state.store.db);
    sqlite3_db_status(state.store.db, SQLITE_DBSTATUS_CACHE_MISS, &pages, &unused, true);
    CHECK(walked_ids() == 12);
    sqlite3_db_status(state.store.db, SQLITE_DBSTATUS_CACHE_MISS, &pages, &unused, true);
    CHECK(pages > 0 && pages < 10);
    CHECK(store_run(&state.store, "UPDATE keys SET id = 3 WHERE id = 1") == ERR_NONE);
    CHECK(walked_ids() == 0);
}

TEST(deleted_keys_are_found_and_checked_in_their_own_table)
{
    struct key_version version;
    struct key_row listed;
    flush("a", 1, 0);
    flush("b", 2, 10);
    flush("c", 3, 0);
    CHECK(walked_ids() == 123);
    CHECK(state_load_key(&state, SPAN_TEXT("c"), &version, NULL) == ERR_NONE);
    CHECK(version.id == 3 && version.removed);
    flush("a", 4, 10);
    CHECK(walked_ids() == 423);
    CHECK(key_tables_read(&state.tables, KEY_DELETION_NEXT, &(struct key_row){0}, &listed) ==
          ERR_NONE);
    CHECK(listed.id == 3);
    CHECK(state_check_file(state.store.path) == ERR_NONE);
    CHECK(store_run(&state.store, "UPDATE tombstones SET removed = 0") == ERR_NONE);
    CHECK(state_check_file(state.store.path) == ERR_CORRUPT);
    CHECK(walked_ids() == 0);
}

TEST(tombstones_are_removed_up_to_an_id)
{
    flush("a", 1, 0);
    flush("b", 2, 0);
    flush("c", 3, 0);
    CHECK(state_begin(&state) == ERR_NONE && tombstones_remove(&state.store, 2) == ERR_NONE);
    CHECK(store_commit(&state.store) == ERR_NONE);
    CHECK(walked_ids() == 3);
}

TEST(a_corrupt_tag_is_not_taken_for_an_unused_one)
{
    const char *spoils[] = {"UPDATE tags SET tag = x'60'", "UPDATE tags SET tag = x'63'"};
    uint64_t id;
    CHECK(state_add_tag(&state, SPAN_TEXT("b"), &(struct state_tag){1, 7, 2}) == ERR_NONE);
    CHECK(state_load_tag(&state, SPAN_TEXT("b"), &id) == ERR_NONE && id == 7);
    CHECK(state_load_tag(&state, SPAN_TEXT("c"), &id) == ERR_NONE && id == 0);
    for (size_t i = 0; i < COUNT_OF(spoils); i++) {
        CHECK(store_run(&state.store, spoils[i]) == ERR_NONE);
        CHECK(state_load_tag(&state, SPAN_TEXT("b"), &id) == ERR_IO);
    }
}

TEST_MAIN_FIXTURE(set_up, tear_down)
