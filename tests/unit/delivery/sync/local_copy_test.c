/* local_copy_test.c - the cost of filling a new copy. tests/cluster/ covers what a copy contains.
 */
#include "delivery/sync/local_copy.h"

#include "tests/kit/process_io_kit.h"
#include "tests/kit/storage_kit.h"

/* The ids of this many rows do not fit into SQLite's default cache. */
enum { ROWS = 200000, SCATTER = 77777 };
static const uint64_t FIRST_ID = 1ull << 56; /* large ids take more room */

static void stage_rows(struct local_copy *copy)
{
    char key[16];
    CHECK(local_copy_stage(copy, &(struct ca_watch_event){.kind = CA_WATCH_RESET}) == ERR_NONE);
    for (uint64_t i = 0; i < ROWS; i++) {
        int size = snprintf(key, sizeof key, "%06u", (unsigned)i);
        const struct ca_row row = {
            .id = FIRST_ID + i * SCATTER % ROWS, .has_key = true, .key = {key, (size_t)size}};
        const struct ca_watch_event event = {.kind = CA_WATCH_CHANGE, .row = &row};
        CHECK(local_copy_stage(copy, &event) == ERR_NONE);
    }
}

TEST(rows_that_arrive_out_of_the_order_of_their_ids_are_sorted_with_few_writes)
{
    struct kit kit = kit_make();
    struct state_dir state = {0};
    struct failure failure = {0};
    struct local_copy copy;
    char cursor[CURSOR_TEXT_MAX];
    uint64_t rows;
    snprintf(state.temporary, sizeof state.temporary, "%s", kit.dir);
    const struct local_copy_options options = {
        .path = kit_path(&kit, "copy.db"), .prefix = "", .state = &state, .mode = 0600};
    cursor_print(&(struct cursor){.history = 1, .id = FIRST_ID + ROWS}, cursor);
    CHECK(local_copy_open(&copy, &options, &failure) == ERR_NONE);
    stage_rows(&copy);
    uint64_t before = process_io("wchar:");
    CHECK(local_copy_commit(&copy, cursor) == ERR_NONE);
    CHECK(process_io("wchar:") - before < ROWS * 200);
    CHECK(sqlite_file_number(&copy.database, "SELECT count(*) FROM changes", &rows) == ERR_NONE);
    CHECK_NUMBER(rows, ROWS);
    local_copy_close(&copy);
    kit_drop(&kit);
}

TEST_MAIN()
