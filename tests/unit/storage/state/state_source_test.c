/* state_source_test.c - reads of keys beside the writer: one view of state.db until the end of a
 * slice, and the newest one after it. */
#include "storage/state/state_source.h"
#include "storage/keys/tombstones.h"

#include "protocol/log/private_mark.h"
#include "tests/kit/storage_kit.h"

static void write_key(struct state *state, uint64_t id)
{
    struct state_key row = {.id = id, .row = SPAN_TEXT("a row")};
    CHECK(state_begin(state) == ERR_NONE);
    CHECK(state_keys_put(&state->keys, SPAN_TEXT("k"), &row) == ERR_NONE);
    CHECK(store_commit(&state->store) == ERR_NONE);
}

static uint64_t read_key(struct state_source *reader)
{
    struct key_version version = {0};
    struct apply_source source = state_source_for_apply(reader);
    CHECK(source.key(source.owner, SPAN_TEXT("k"), &version, NULL) == ERR_NONE);
    return version.id;
}

TEST(a_slice_sees_one_state_and_the_next_slice_the_newest_one)
{
    struct kit kit = kit_make();
    struct state state = {0};
    struct state_source reader = {0};
    struct apply apply = {0};
    apply_open(&apply, (const uint8_t[HASH_KEY_SIZE]){1});
    CHECK(state_open(&state, kit_path(&kit, "state.db")) == ERR_NONE);
    write_key(&state, 1);
    CHECK(state_source_open(&reader, kit.dir, &apply) == ERR_NONE);
    CHECK(read_key(&reader) == 1);
    write_key(&state, 2);
    CHECK(read_key(&reader) == 1);
    CHECK(state_source_end(&reader) == ERR_NONE);
    CHECK(read_key(&reader) == 2);
    CHECK(state_source_end(&reader) == ERR_NONE);
    CHECK(state_source_end(&reader) == ERR_NONE); /* there is none */
    write_key(&state, 3);
    CHECK(store_checkpoint(&state.store) == ERR_NONE);
    state_source_close(&reader);
    apply_close(&apply);
    state_close(&state);
    kit_drop(&kit);
}

enum { KEYS = 300, PRIVATE_EVERY = 7, LARGE_EVERY = 21 };

static struct span key_of(uint32_t number, char text[16])
{
    snprintf(text, 16, "key%03u", number);
    return SPAN_TEXT(text);
}

/* Some of the private keys are large, and some are deleted. */
static void write_keys(struct state *state)
{
    static const uint8_t data[4096], hash[HASH_SIZE];
    SCOPED(bytes) headers = {0};
    char text[16];
    private_mark_set((struct span){0}, &headers);
    CHECK(state_begin(state) == ERR_NONE);
    for (uint32_t i = 0; i < KEYS; i++) {
        SCOPED(bytes) encoded = {0};
        struct change change = {.has_key = true, .key = key_of(i, text), .removes = i % 2 == 1};
        change.data = SPAN(data, i % LARGE_EVERY == 0 && !change.removes ? sizeof data : 0);
        change.headers = i % PRIVATE_EVERY == 0 ? bytes_span(&headers) : (struct span){0};
        change_row_encode(i + 1, 1, hash, &change, &encoded);
        struct state_key row = {i + 1, change.removes, bytes_span(&encoded)};
        CHECK(state_keys_put(&state->keys, change.key, &row) == ERR_NONE);
    }
    CHECK(store_commit(&state->store) == ERR_NONE);
}

TEST(reads_of_private_marks_fill_the_filter_that_replaces_them)
{
    struct kit kit = kit_make();
    struct state state = {0};
    struct state_source reader = {0};
    struct apply apply = {0};
    struct apply_source source = state_source_for_apply(&reader);
    struct key_version version;
    struct texts tags;
    char text[16];
    apply_open(&apply, (const uint8_t[HASH_KEY_SIZE]){1});
    CHECK(state_open(&state, kit_path(&kit, "state.db")) == ERR_NONE);
    write_keys(&state);
    CHECK(state_source_open(&reader, kit.dir, &apply) == ERR_NONE);
    uint32_t reads = 0;
    for (; private_keys_may_contain(&apply.private_keys, SPAN_TEXT("new")); reads++) {
        CHECK(reads < KEYS);
        CHECK(source.key(source.owner, SPAN_TEXT("new"), &version, &tags) == ERR_NONE);
        CHECK(state_source_end(&reader) == ERR_NONE);
    }
    CHECK(reads > KEYS / 4); /* no read has paid for the whole scan */
    for (uint32_t i = 0; i < KEYS; i++)
        CHECK(private_keys_may_contain(&apply.private_keys, key_of(i, text)) ==
              (i % PRIVATE_EVERY == 0));
    state_source_close(&reader);
    apply_close(&apply);
    state_close(&state);
    kit_drop(&kit);
}

enum { SCATTERED_KEYS = 4000, SCATTER = 1237 };

/* A state.db whose rows are not stored in the order of their keys, and a reader of it. */
struct scattered {
    struct kit kit;
    struct state state;
    struct state_source reader;
    struct apply apply;
};

static void put_key(struct state *state, uint32_t number, uint64_t id, bool removes)
{
    static const uint8_t data[200], hash[HASH_SIZE];
    SCOPED(bytes) headers = {0}, encoded = {0};
    char text[16];
    if (number % PRIVATE_EVERY == 0)
        private_mark_set((struct span){0}, &headers);
    const struct change change = {.has_key = true,
                                  .key = key_of(number, text),
                                  .removes = removes,
                                  .headers = bytes_span(&headers),
                                  .data = SPAN(data, removes ? 0 : sizeof data)};
    change_row_encode(id, 1, hash, &change, &encoded);
    struct state_key row = {id, removes, bytes_span(&encoded)};
    CHECK(state_keys_put(&state->keys, change.key, &row) == ERR_NONE);
    if (removes)
        CHECK(key_tables_write(&state->tables, KEY_DELETION_ADD,
                               &(struct key_row){.id = id, .key = change.key}) == ERR_NONE);
}

static void scattered_open(struct scattered *it)
{
    *it = (struct scattered){.kit = kit_make()};
    apply_open(&it->apply, (const uint8_t[HASH_KEY_SIZE]){1});
    CHECK(state_open(&it->state, kit_path(&it->kit, "state.db")) == ERR_NONE);
    CHECK(state_begin(&it->state) == ERR_NONE);
    CHECK(key_tables_create(&it->state.tables) == ERR_NONE);
    for (uint32_t i = 0; i < SCATTERED_KEYS; i++)
        put_key(&it->state, i * SCATTER % SCATTERED_KEYS, i + 1, false);
    CHECK(store_commit(&it->state.store) == ERR_NONE);
    CHECK(state_source_open(&it->reader, it->kit.dir, &it->apply) == ERR_NONE);
}

static void scan_a_step(struct scattered *it)
{
    CHECK(state_source_note_lookup(&it->reader) == ERR_NONE);
    CHECK(state_source_end(&it->reader) == ERR_NONE);
}

static void scan_to_the_end(struct scattered *it)
{
    char text[16];
    for (uint32_t steps = 0; !it->apply.private_keys.is_complete; steps++) {
        CHECK(steps < SCATTERED_KEYS);
        scan_a_step(it);
    }
    for (uint32_t i = 0; i < SCATTERED_KEYS; i += PRIVATE_EVERY)
        CHECK(private_keys_may_contain(&it->apply.private_keys, key_of(i, text)));
}

static void scattered_close(struct scattered *it)
{
    state_source_close(&it->reader);
    apply_close(&it->apply);
    state_close(&it->state);
    kit_drop(&it->kit);
}

TEST(the_scan_for_private_keys_does_not_read_a_page_for_each_key)
{
    struct scattered it;
    int misses, highest;
    scattered_open(&it);
    struct store *store = &it.reader.state.store;
    CHECK(store_run(store, "PRAGMA cache_size = 16") == ERR_NONE);
    scan_to_the_end(&it);
    CHECK(sqlite3_db_status(store->db, SQLITE_DBSTATUS_CACHE_MISS, &misses, &highest, 0) == 0);
    CHECK(misses < SCATTERED_KEYS / 4);
    scattered_close(&it);
}

/* The row at which the scan would continue is among those that move. */
TEST(the_scan_for_private_keys_misses_none_while_rows_become_tombstones)
{
    struct scattered it;
    scattered_open(&it);
    scan_a_step(&it);
    CHECK(state_begin(&it.state) == ERR_NONE);
    for (uint32_t i = SCATTERED_KEYS / 2; i < SCATTERED_KEYS; i++)
        put_key(&it.state, i * SCATTER % SCATTERED_KEYS, SCATTERED_KEYS + i, true);
    CHECK(tombstones_update(&it.state, &(struct collection){0}) == ERR_NONE);
    CHECK(store_commit(&it.state.store) == ERR_NONE);
    scan_to_the_end(&it);
    scattered_close(&it);
}

TEST_MAIN()
