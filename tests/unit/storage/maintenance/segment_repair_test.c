/* segment_repair_test.c - what is damaged, or was mended, and what else hangs on it: a snapshot
 * that shares the file, the files behind it, the place where it is made anew. */
#include "protocol/message.h"
#include "protocol/net/link.h"

static enum err kit_on_part(void *owner, uint32_t neighbour, const struct message *message);
static enum err kit_on_repair_at(void *owner, uint32_t neighbour, const struct message *message);
#define KIT_STATE_HANDLERS ON(SNAPSHOT_PART, kit_on_part), ON(MEND_AT, kit_on_repair_at)

#include "tests/kit/disk_kit.h"
#include "tests/kit/damage_kit.h"
#include "tests/kit/snapshot_kit.h"
#include "storage/file/generation.h"
#include "storage/maintenance/segment_repair.h"

#include <sys/stat.h>

enum { ASKED_MS = 30000 };

/* What a receiver says of it. */
static enum err receive(const struct kit_snapshot *snapshot)
{
    struct kit kit = kit_make();
    SCOPED(snapshot_receive) incoming = {0};
    CHECK(snapshot_receive_open(&incoming, kit.dir, 0) == ERR_NONE);
    enum err err = kit_receive(&incoming, snapshot);
    kit_drop(&kit);
    return err;
}

static void fetch_again(struct kit_threads *threads, struct kit_snapshot *snapshot)
{
    for (uint32_t i = 0; i < snapshot->count; i++)
        bytes_close(&snapshot->slices[i].data);
    memset(snapshot->slices, 0, sizeof snapshot->slices);
    snapshot->count = 0;
    kit_fetch(threads, snapshot);
}

static void repair_700(struct kit_threads *threads, const struct log_kit *kit)
{
    KIT_WAIT_FOR(threads, ASKED_MS, needs_entries(threads));
    CHECK(repair_from == 700);
    send_entries(threads, records_of(kit, 700, 700));
    KIT_WAIT(threads, is_there(threads->paths[1], ".damaged") && can_read(threads, 700));
}

TEST(a_snapshot_that_shares_a_damaged_file_is_made_anew)
{
    struct kit_snapshot *snapshot = bytes_zeroed(1, sizeof *snapshot);
    struct kit_threads *threads = bytes_zeroed(1, sizeof *threads);
    struct log_kit kit;
    kit_snapshot_now = snapshot;
    open_filled_node(threads, &kit);
    kit_fetch(threads, snapshot); /* first, or the scrub could find the damage before it is made */
    CHECK(flip(threads->paths[1], "change number 000700"));
    CHECK(!can_read(threads, 700)); /* the scrub hurries */
    KIT_WAIT_FOR(threads, ASKED_MS, needs_entries(threads));
    kit_read_slice(threads, snapshot, SPAN(snapshot->id, HASH_SIZE), 0);
    CHECK(snapshot->error == ERR_NOT_FOUND); /* it is no more */
    kit_read_slice(threads, snapshot, SPAN(NULL, 0), 0);
    CHECK(snapshot->error == ERR_CORRUPT); /* and no other is made of damage */
    repair_700(threads, &kit);
    fetch_again(threads, snapshot);
    CHECK(receive(snapshot) == ERR_NONE);
    kit_stop(threads);
    kit_snapshot_drop(snapshot);
    close_node(threads, &kit);
    bytes_free(threads);
}

/* The node was killed between the two: the file is another, and the snapshot is the one of before.
 */
TEST(a_snapshot_of_before_a_mending_is_not_taken_up_again)
{
    struct kit_snapshot *snapshot = bytes_zeroed(1, sizeof *snapshot);
    struct kit_threads *threads = bytes_zeroed(1, sizeof *threads);
    struct log_kit kit;
    kit_snapshot_now = snapshot;
    open_filled_node(threads, &kit);
    kit_fetch(threads, snapshot);
    kit_stop(threads);
    CHECK(flip(threads->paths[1], "change number 000700"));
    kit_shell("cp -r %s/snapshot %s.kept", threads->directory, threads->directory);
    kit_shell("grep -rq 'chenge number 000700' %s%s", threads->directory, ".kept");
    kit_start(threads);
    CHECK(!can_read(threads, 700));
    repair_700(threads, &kit);
    kit_stop(threads);
    kit_shell("rm -rf %s/snapshot%s", threads->directory, "");
    kit_shell("mv %s.kept %s/snapshot", threads->directory, threads->directory);
    kit_start(threads);
    fetch_again(threads, snapshot);
    CHECK(receive(snapshot) == ERR_NONE);
    kit_stop(threads);
    kit_snapshot_drop(snapshot);
    close_node(threads, &kit);
    bytes_free(threads);
}

/* The first file is cut, the second does not say what it goes on from, and nobody else can. */
TEST(a_file_that_cannot_be_mended_holds_up_no_other)
{
    struct kit_threads *threads = bytes_zeroed(1, sizeof *threads);
    struct log_kit kit;
    open_filled_node(threads, &kit);
    kit_stop(threads);
    kit_shell("rm %s%s", threads->paths[0], "*");
    threads->gone = 1;
    CHECK(flip(threads->paths[1], "change number 000700"));
    CHECK(flip(threads->paths[2], "change number 001200"));
    kit_start(threads);
    CHECK(!can_read(threads, 700) && !can_read(threads, 1200));
    KIT_WAIT_FOR(threads, ASKED_MS, needs_entries(threads) && repair_from == 1200);
    kit_stop(threads);
    close_node(threads, &kit);
    bytes_free(threads);
}

/* Until there is nothing to do now. */
static void work(struct segment_repair *repair, struct segment_set *segments, uint64_t now_ms)
{
    while (segment_repair_due(repair, segments, now_ms))
        CHECK(segment_repair_step(repair, segments, now_ms) == ERR_NONE);
}

/* No new file is begun where it would make the disk low, and one that finds it full is given up:
 * the damage is there still when there is room. */
TEST(what_is_damaged_waits_for_room)
{
    kit_needs_mount();
    struct kit_threads *threads = bytes_zeroed(1, sizeof *threads);
    struct log_kit kit;
    struct segment_set segments = {0};
    struct segment_repair repair = {0};
    uint64_t now_ms = 1;
    kit_threads_make(threads);
    CHECK(kit_mount_disk(threads->directory, 64));
    kit_roll(threads);
    fill_node(threads, &kit);
    kit_stop(threads);
    threads->segments[1].damaged = true;
    threads->found.segment_count = PARTS;
    threads->found.last_index = threads->last;
    CHECK(segment_set_open(&segments, &threads->found) == ERR_NONE);
    segment_repair_open(&repair, MiB(20));
    kit_fill_disk(threads->directory, MiB(20));
    work(&repair, &segments, now_ms);
    CHECK(repair.copy_path == NULL);
    kit_free_disk(threads->directory);
    now_ms += SEGMENT_REPAIR_RETRY_MS;
    CHECK(segment_repair_step(&repair, &segments, now_ms) == ERR_NONE);
    CHECK(repair.copy_path != NULL);
    kit_fill_disk(threads->directory, 0);
    work(&repair, &segments, now_ms);
    CHECK(segments.handles[1]->damaged);
    kit_free_disk(threads->directory);
    work(&repair, &segments, now_ms + SEGMENT_REPAIR_RETRY_MS);
    CHECK(!segments.handles[1]->damaged);
    segment_repair_close(&repair);
    segment_set_close(&segments);
    kit_unmount_disk(threads->directory);
    close_node(threads, &kit);
    bytes_free(threads);
}

/* A generation in which a file was mended is removed like any other, and none holds up another. */
TEST(a_generation_that_was_mended_in_is_swept)
{
    struct kit kit = kit_make();
    char path[200];
    kit_shell("mkdir -p %s/generation-00000001/log/mend%s", kit.dir, "");
    kit_shell("touch %s/generation-00000001/log/mend/%s", kit.dir, "x");
    kit_shell("mkdir -p %s/generation-00000004/log/a/b/c/d%s", kit.dir, ""); /* too deep */
    kit_shell("mkdir -p %s/generation-00000002/log%s", kit.dir, "");
    for (int i = 5; i < 12; i++) {
        snprintf(path, sizeof path, "%s/generation-%08d", kit.dir, i);
        CHECK(mkdir(path, 0700) == 0);
    }
    CHECK(generation_next(kit.dir, 2) == 12);               /* a name that nobody has */
    CHECK(generation_sweep(kit.dir, 3, false) == ERR_NONE); /* of an old ballot */
    CHECK(access(kit_path(&kit, "generation-00000001"), F_OK) != 0);
    CHECK(generation_next(kit.dir, 2) == 12);
    kit_shell("mkdir -p %s/generation-00000001/log/mend%s", kit.dir, "");
    kit_shell("mkdir -p %s/generation-00000002/log%s", kit.dir, "");
    CHECK(generation_sweep(kit.dir, 2, true) == ERR_IO);
    CHECK(access(kit_path(&kit, "generation-00000001"), F_OK) != 0);
    CHECK(access(kit_path(&kit, "generation-00000002"), F_OK) == 0);
    for (int i = 5; i < 12; i++) {
        snprintf(path, sizeof path, "%s/generation-%08d", kit.dir, i);
        CHECK(access(path, F_OK) != 0);
    }
    CHECK(generation_next(kit.dir, 2) == 5);
    CHECK(generation_next(kit.dir, 7) == 8);
    kit_drop(&kit);
}

TEST_MAIN()
