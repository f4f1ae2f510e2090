/* snapshot_damage_test.c - a damaged state is neither sent to another node nor taken for a backup.
 */
#include "common/keys.h"
#include "common/log.h"
#include "common/service.h"
#include "storage/state/state_damage.h"
#include "storage/snapshot/snapshot_receive.h"
#include "storage/snapshot/snapshot_stage.h"
#include "storage/offline/restore.h"
#include "storage/snapshot/snapshot.h"
#include "tests/kit/keys_kit.h"
#include "tests/kit/node_kit.h"
#include "tests/kit/test.h"

/* A node with a hundred keys that has just started. */
struct sender {
    struct node node;
    struct state_writer late;
    struct snapshot snapshot;
    struct recovered_segment segments[PARTS];
};

static void sender_open(struct sender *sender)
{
    struct node *node = &sender->node;
    char name[16];
    memset(sender, 0, sizeof *sender); /* a compound literal would not fit on the stack */
    node_open(node, 1);
    for (uint32_t i = 0; i < 100; i++) {
        snprintf(name, sizeof name, "key/%04u", i);
        take(node, kit_put_key(&node->kit, name, "a value"), 0);
    }
    write_state(node);
    const struct recovered found = node_found(node, sender->segments);
    state_close(&node->state);
    segment_set_close(&node->segments);
    CHECK(state_writer_open(&sender->late, node->directory, &found) == ERR_NONE);
    CHECK(state_writer_open_segments(&sender->late, &node->segments, &found) == ERR_NONE);
    CHECK(snapshot_open(&sender->snapshot, node->directory, 0) == ERR_NONE);
}

static void sender_close(struct sender *sender)
{
    snapshot_close(&sender->snapshot);
    state_writer_close(&sender->late);
    node_close(&sender->node);
}

/* Makes one; the first error ends it. */
static enum err make(struct sender *sender, struct snapshot_dir **ready)
{
    uint64_t last = sender->late.written;
    const struct snapshot_limits place = {last, 1, last, 0, 0};
    enum err err = snapshot_get(&sender->snapshot, SPAN(NULL, 0), &place, 1, ready);
    CHECK(err == ERR_NOT_READY);
    for (err = ERR_NONE; err == ERR_NONE && snapshot_due(&sender->snapshot, 1);)
        err = snapshot_step(&sender->snapshot, &sender->late, &sender->node.segments, 1);
    TRY(err);
    return snapshot_get(&sender->snapshot, SPAN(NULL, 0), &place, 1, ready);
}

TEST(a_snapshot_that_took_long_is_used_and_keeps_the_log_while_its_reader_advances)
{
    struct sender sender;
    struct snapshot *snapshot = &sender.snapshot;
    struct snapshot_dir *ready;
    sender_open(&sender);
    const uint64_t end = sender.late.written, later = end + 2 * SNAPSHOT_LAG_MAX;
    struct snapshot_limits limits = {.applied = end, .first_index = 1, .written = end};
    uint64_t now = 1;
    CHECK(snapshot_get(snapshot, SPAN(NULL, 0), &limits, now, &ready) == ERR_NOT_READY);
    while (snapshot->phase != SNAPSHOT_READY) {
        now += SNAPSHOT_KEPT_MS;
        CHECK(snapshot_step(snapshot, &sender.late, &sender.node.segments, now) == ERR_NONE);
        bool is_copying = snapshot->phase == SNAPSHOT_STATE;
        CHECK_NUMBER(snapshot_end_index(snapshot, later, now), is_copying ? later : end);
    }
    limits.applied = limits.written = later;
    CHECK(!snapshot_due(snapshot, now));
    CHECK(snapshot_get(snapshot, SPAN(NULL, 0), &limits, now, &ready) == ERR_NONE);
    snapshot_was_read(snapshot, 100, now += SNAPSHOT_IN_USE_MS - 1);
    snapshot_was_read(snapshot, 100, now += SNAPSHOT_IN_USE_MS - 1); /* no progress */
    CHECK_NUMBER(snapshot_end_index(snapshot, later, now), end);
    CHECK_NUMBER(snapshot_end_index(snapshot, later, now + 1), later);
    snapshot_was_read(snapshot, ready->size, now);
    CHECK_NUMBER(snapshot_end_index(snapshot, later, now + SNAPSHOT_READ_MS), later);

    CHECK(snapshot_drop(snapshot) == ERR_NONE); /* the next one has not been read at all */
    CHECK(make(&sender, &ready) == ERR_NONE);
    snapshot_was_read(snapshot, 100, now);
    CHECK_NUMBER(snapshot_end_index(snapshot, later, now + SNAPSHOT_IN_USE_MS - 1), end);
    sender_close(&sender);
}

TEST(a_reader_does_not_keep_the_log_once_the_disk_has_been_low)
{
    struct sender sender;
    struct snapshot *snapshot = &sender.snapshot;
    struct snapshot_dir *ready;
    sender_open(&sender);
    CHECK(make(&sender, &ready) == ERR_NONE);
    const uint64_t end = sender.late.written, later = end + 1, now = 1 + SNAPSHOT_READ_MS;
    snapshot_check_disk(snapshot);
    CHECK_NUMBER(snapshot_end_index(snapshot, later, now), end);
    snapshot->spare_bytes = UINT64_MAX / 2;
    snapshot_check_disk(snapshot);
    CHECK_NUMBER(snapshot_end_index(snapshot, later, now), later);
    snapshot->spare_bytes = 0;
    snapshot_check_disk(snapshot);
    snapshot_was_read(snapshot, 100, now);
    CHECK_NUMBER(snapshot_end_index(snapshot, later, now), later);
    sender_close(&sender);
}

TEST(a_damaged_state_does_not_leave_its_node)
{
    const char *spoils[] = {"UPDATE keys SET id = id + 1 WHERE id = 120",
                            "UPDATE tags SET last = last + 1 WHERE last = 75"};
    for (size_t i = 0; i < COUNT_OF(spoils); i++) {
        struct sender sender;
        struct snapshot_dir *ready;
        sender_open(&sender);
        CHECK(store_run(&sender.late.state.store, spoils[i]) == ERR_NONE);
        CHECK(sqlite3_changes(sender.late.state.store.db) > 0);
        CHECK(make(&sender, &ready) == ERR_IO);
        CHECK(state_damage_is_marked(sender.node.state_path)); /* and the next start mends it */
        sender_close(&sender);
    }
}

/* The manifest says of the damaged file what is in it: so it was with backups of earlier builds. */
static void write_manifest(const char *directory, struct manifest *manifest, const char *path)
{
    SCOPED(bytes) text = {0};
    struct digest *digest = &manifest->files[0].digest;
    CHECK(file_digest_of(path, DIGEST_SIZE, digest, NULL) == ERR_NONE);
    manifest_encode(manifest, &text);
    CHECK(snapshot_dir_write_manifest(directory, bytes_span(&text)) == ERR_NONE);
}

static int restore(char *directory)
{
    char blank[] = "/tmp/restored_XXXXXX", command[64];
    struct keys keys = {0};
    char *argv[] = {"changeagent-storage", "restore", blank, directory, NULL};
    CHECK(mkdtemp(blank) != NULL);
    CHECK(keys_open(&keys, blank) == ERR_NONE);
    int code = restore_main(4, argv);
    snprintf(command, sizeof command, "rm -r %s", blank);
    CHECK(system(command) == 0);
    return code;
}

TEST(a_backup_with_a_damaged_key_is_refused)
{
    struct sender sender;
    struct snapshot_dir *ready;
    const char *name;
    char path[200];
    sender_open(&sender);
    CHECK(make(&sender, &ready) == ERR_NONE);
    char *directory = sender.snapshot.directory;
    CHECK(snapshot_stage_check(directory, &ready->manifest, &name) == ERR_NONE);
    snprintf(path, sizeof path, "%s/state.db", directory);
    CHECK(spoil_key(path, true, SPAN_TEXT("key/0077"), 2, 4));
    CHECK(snapshot_stage_check(directory, &ready->manifest, &name) == ERR_CORRUPT);
    CHECK(strcmp(name, "state.db") == 0);
    write_manifest(directory, &ready->manifest, path);
    CHECK(restore(directory) == EXIT_CORRUPTION);
    sender_close(&sender);
}

int main(void)
{
    log_open("snapshot-test", LOG_ERROR);
    return tests_run(NULL, NULL);
}
