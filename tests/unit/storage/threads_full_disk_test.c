/* threads_full_disk_test.c - the apply and state threads while another program fills the disk (S8).
 */
#include "tests/kit/threads_kit.h"

#include "tests/kit/disk_kit.h"
#include "storage/flush/state_writer.h"
#include "tests/kit/index_kit.h"

enum { DISK_MIB = 64, PUTS = 3000 };

static void open_on_small_disk(struct kit_threads *threads)
{
    kit_threads_make(threads);
    CHECK(kit_mount_disk(threads->directory, DISK_MIB));
    kit_roll(threads);
    kit_start(threads);
}

static void close_disk(struct kit_threads *threads, struct log_kit *kit)
{
    kit_unmount_disk(threads->directory);
    kit_close(kit);
    kit_threads_close(threads);
}

static uint64_t written(const struct kit_threads *threads)
{
    struct apply_mark mark;
    char path[128];
    snprintf(path, sizeof path, "%s/state.db", threads->directory);
    CHECK(state_file_mark(path, &mark) == ERR_NONE);
    return mark.index;
}

static bool is_there(const char *path, const char *suffix)
{
    char name[160];
    snprintf(name, sizeof name, "%s%s", path, suffix);
    return access(name, F_OK) == 0;
}

/* What does not fit is told as such, holds no room, and leaves the one before in its place. */
static void write_index_without_room(const struct kit_threads *threads, const char *path)
{
    struct segment_index index = {0};
    SCOPED(index_summary) seal = {0};
    CHECK(index_summary_read(path, &seal) == ERR_NONE && index_file_load(path, &index) == ERR_NONE);
    kit_fill_disk(threads->directory, 0);
    CHECK(kit_write_index(path, &index, &seal) == ERR_NOSPACE);
    CHECK(!is_there(path, ".index.tmp") && is_there(path, ".index"));
    kit_free_disk(threads->directory);
    CHECK(kit_write_index(path, &index, &seal) == ERR_NONE);
    segment_index_close(&index);
}

/* What is applied waits in memory, and so does a file that is to be sealed: both go on by
 * themselves. */
TEST(what_can_be_written_late_waits_for_room)
{
    kit_needs_mount();
    struct kit_threads *threads = bytes_zeroed(1, sizeof *threads);
    struct log_kit kit = {.term = 1, .ts = 1000};
    open_on_small_disk(threads);
    kit_fill(threads, &kit, PUTS);
    kit_roll(threads);
    kit_fill(threads, &kit, PUTS);
    kit_fill_disk(threads->directory, 0);
    kit_commit(threads, kit.last, 1);
    KIT_WAIT(threads, threads->applied == kit.last);
    for (uint64_t until = clock_now_ms() + 4 * FLUSH_WAIT_MS; clock_now_ms() < until;)
        CHECK(kit_read(threads, (struct message_read){.limit = 10}, "t3")->count == 10);
    kit_free_disk(threads->directory);
    KIT_WAIT(threads, is_there(threads->paths[0], ".index"));
    kit_stop(threads);
    write_index_without_room(threads, threads->paths[0]);
    CHECK(written(threads) == kit.last);
    close_disk(threads, &kit);
    bytes_free(threads);
}

/* The next start makes of the log what was not written. */
TEST(a_full_disk_is_no_reason_to_end_badly)
{
    kit_needs_mount();
    struct kit_threads *threads = bytes_zeroed(1, sizeof *threads);
    struct log_kit kit = {.term = 1, .ts = 1000};
    open_on_small_disk(threads);
    kit_fill(threads, &kit, PUTS);
    kit_fill_disk(threads->directory, 0);
    kit_commit(threads, kit.last, 1);
    KIT_WAIT(threads, threads->applied == kit.last);
    kit_stop(threads);
    CHECK(written(threads) < kit.last);
    kit_free_disk(threads->directory);
    kit_start(threads);
    kit_commit(threads, kit.last, 1);
    KIT_WAIT(threads, threads->applied == kit.last);
    kit_stop(threads);
    CHECK(written(threads) == kit.last);
    close_disk(threads, &kit);
    bytes_free(threads);
}

TEST_MAIN()
