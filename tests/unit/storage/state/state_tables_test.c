/* The tables beside the mark in state.db: written when they change, read back whole, and unknown to
 * a file that never had one. */
#include "storage/state/state_tables.h"

#include "storage/flush/state_buffer.h"
#include "storage/state/state_check.h"
#include "tests/kit/checkpoints_kit.h"
#include "tests/kit/test.h"

#include <stdlib.h>
#include <unistd.h>

static char directory[64], path[128];
static struct state state;
static struct state_buffer buffer;
static struct apply_tables tables;

static int set_up(void **unused)
{
    const struct apply_mark mark = {.index = 1};
    strcpy(directory, "/tmp/state_tables_test_XXXXXX");
    CHECK(mkdtemp(directory) != NULL);
    snprintf(path, sizeof path, "%s/state.db", directory);
    CHECK(state_open(&state, path) == ERR_NONE);
    state_buffer_open(&buffer, (const uint8_t[HASH_KEY_SIZE]){1}, &mark);
    tables = (struct apply_tables){0};
    return 0;
}

static int tear_down(void **unused)
{
    state_buffer_close(&buffer);
    state_close(&state);
    return state_remove(path) == ERR_NONE ? rmdir(directory) : -1;
}

static void add_scope(const char *scope)
{
    const struct table_context log = {.ts = 1, .first_id = 1, .last_id = 9};
    const struct checkpoint_record record = start_record(scope, "one", 5, 0);
    CHECK(record_change(&tables.checkpoints, &record, &log) == ERR_NONE);
    struct span saved = apply_tables_save(&tables, APPLY_TABLE_CHECKPOINTS);
    CHECK(state_buffer_set_table(&buffer, APPLY_TABLE_CHECKPOINTS, saved) == ERR_NONE);
}

static bool has_table(void)
{
    sqlite3_stmt *find = NULL;
    bool row;
    CHECK(store_prepare(&state.store, "SELECT 1 FROM sqlite_schema WHERE name = 'tables'", &find) ==
          ERR_NONE);
    CHECK(store_step(&state.store, find, &row) == ERR_NONE);
    sqlite3_finalize(find);
    return row;
}

static uint64_t read_scopes(void)
{
    static struct apply_tables back;
    SCOPED(state) reader = {0};
    CHECK(state_open_reader(&reader, path) == ERR_NONE);
    CHECK(state_tables_read(&reader.store, &back) == ERR_NONE);
    CHECK(memcmp(&back.checkpoints, &tables.checkpoints, sizeof back.checkpoints) == 0);
    return back.checkpoints.count;
}

TEST(a_table_is_written_with_the_mark_after_it_has_changed)
{
    CHECK(state_buffer_write(&buffer, &state, 0) == ERR_NONE);
    state_buffer_clear(&buffer);
    CHECK(!has_table() && read_scopes() == 0); /* older versions still open the file */
    add_scope("*");
    CHECK(state_buffer_write(&buffer, &state, 0) == ERR_NONE && read_scopes() == 1);
    state_buffer_clear(&buffer);
    add_scope("coke");
    CHECK(state_buffer_write(&buffer, &state, 0) == ERR_NONE && read_scopes() == 2);
    state_buffer_clear(&buffer);
    CHECK(store_run(&state.store, "DELETE FROM tables") == ERR_NONE);
    CHECK(state_buffer_write(&buffer, &state, 0) == ERR_NONE); /* nothing has changed */
    state_buffer_clear(&buffer);
    tables = (struct apply_tables){0};
    CHECK(read_scopes() == 0);
}

TEST(a_damaged_table_is_noticed)
{
    bool done;
    SCOPED(state_check) check = {0};
    add_scope("*");
    CHECK(state_buffer_write(&buffer, &state, 0) == ERR_NONE);
    state_buffer_clear(&buffer);
    CHECK(state_check_step(&check, &state, &done) == ERR_NONE);
    state_check_close(&check);
    CHECK(store_run(&state.store, "UPDATE tables SET rows = zeroblob(592)") == ERR_NONE);
    CHECK(state_tables_read(&state.store, &tables) == ERR_CORRUPT);
    CHECK(state_check_step(&check, &state, &done) == ERR_CORRUPT);
}

/* Stores or removes a consumer, and writes it. Returns the number of rows that SQLite has changed.
 */
static int write_consumer(const char *name, bool removes)
{
    SCOPED(bytes) updates = {0};
    const struct consumer_row row = {.name = SPAN_TEXT(name), .failure = SPAN_TEXT("no")};
    int before = sqlite3_total_changes(state.store.db);
    consumer_set_store(&tables.consumer_set, &row);
    CHECK(!removes || consumer_set_remove(&tables.consumer_set, row.name) == ERR_NONE);
    consumer_set_encode_update(&tables.consumer_set, row.name, &updates);
    CHECK(state_buffer_update_consumers(&buffer, bytes_span(&updates)) == ERR_NONE);
    CHECK(state_buffer_write(&buffer, &state, 0) == ERR_NONE);
    state_buffer_clear(&buffer);
    return sqlite3_total_changes(state.store.db) - before;
}

TEST(only_the_changed_consumers_are_written_and_a_lost_one_is_noticed)
{
    int changes = write_consumer("a", false);
    CHECK(write_consumer("b", false) == changes && write_consumer("c", false) == changes);
    CHECK(write_consumer("b", true) == changes);
    uint64_t checksum = tables.consumer_set.checksum;
    CHECK(state_tables_read(&state.store, &tables) == ERR_NONE);
    CHECK(tables.consumer_set.count == 2 && tables.consumer_set.checksum == checksum);
    CHECK(state_tables_check(&state.store) == ERR_NONE);
    CHECK(store_run(&state.store, "DELETE FROM consumers WHERE name = x'63'") == ERR_NONE);
    CHECK(state_tables_check(&state.store) == ERR_CORRUPT);
    CHECK(state_tables_read(&state.store, &tables) == ERR_CORRUPT);
    apply_tables_close(&tables);
}

TEST_MAIN_FIXTURE(set_up, tear_down)
