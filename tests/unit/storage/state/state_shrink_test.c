/* state_shrink_test.c - an erasure frees its files in steps, and a crash between them loses
 * nothing. */
#include "storage/state/state_shrink.h"

#include "storage/file/disk_space.h"
#include "storage/file/io_yield.h"
#include "storage/file/slow_delete.h"
#include "storage/state/state.h"
#include "tests/kit/storage_kit.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { ROWS = 150, ROW_BYTES = 100000 };

static struct kit kit;
static off_t largest_step;
static unsigned temporary_steps, crashes;
static bool crashes_at_steps;

static void write_rows(struct state *state, uint64_t id)
{
    static uint8_t value[ROW_BYTES];
    memset(value, (int)id, sizeof value);
    for (uint32_t i = 0; i < ROWS; i++) {
        const struct state_key row = {.id = id, .row = SPAN(value, sizeof value)};
        CHECK(state_begin(state) == ERR_NONE);
        CHECK(state_keys_put(&state->keys, SPAN(&i, sizeof i), &row) == ERR_NONE);
        CHECK(store_commit(&state->store) == ERR_NONE);
    }
}

/* Another process copies the files, because closing them here would release their locks. */
static void check_after_crash(void)
{
    char command[1024];
    SCOPED(state) copy = {0};
    snprintf(command, sizeof command,
             "cd %s && rm -f copy* && cp state.db copy && cp state.db-wal copy-wal", kit.dir);
    CHECK(system(command) == 0); // NOLINT(cert-env33-c,bugprone-command-processor)
    CHECK(state_open(&copy, kit_path(&kit, "copy")) == ERR_NONE);
    for (uint32_t i = 0; i < ROWS; i++) {
        struct state_key row;
        CHECK(state_keys_read(&copy.keys, SPAN(&i, sizeof i), &row) == ERR_NONE && row.id == 2);
    }
    crashes++;
}

int ftruncate(int fd, off_t size)
{
    struct stat before;
    CHECK(fstat(fd, &before) == 0);
    int result = (int)syscall(SYS_ftruncate, fd, size);
    largest_step = before.st_size - size > largest_step ? before.st_size - size : largest_step;
    temporary_steps += before.st_nlink == 0;
    if (crashes_at_steps) {
        crashes_at_steps = false;
        io_yield_free_slowly(false);
        check_after_crash();
        io_yield_free_slowly(true);
        crashes_at_steps = true;
    }
    return result;
}

TEST(the_copy_and_the_wal_are_freed_in_steps)
{
    SCOPED(state) state = {0};
    kit = kit_make();
    io_yield_install();
    CHECK(state_open(&state, kit_path(&kit, "state.db")) == ERR_NONE);
    write_rows(&state, 1);
    io_yield_free_slowly(true);
    CHECK(state_shrink_rewrite(&state.store) == ERR_NONE);
    CHECK(temporary_steps >= ROWS * ROW_BYTES / SLOW_DELETE_BYTES);
    write_rows(&state, 2);
    largest_step = 0;
    crashes_at_steps = true;
    CHECK(state_shrink_erase_wal(&state.store) == ERR_NONE);
    crashes_at_steps = false;
    CHECK(largest_step <= SLOW_DELETE_BYTES && crashes >= ROWS * ROW_BYTES / SLOW_DELETE_BYTES);
    CHECK(disk_space_of_file(state.store.path, "-wal") == 0);
    state_close(&state);
    kit_drop(&kit);
}

TEST_MAIN()
