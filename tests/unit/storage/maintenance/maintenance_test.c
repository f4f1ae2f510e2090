/* What waits in the state thread is bounded under any load. */
#include "storage/maintenance/maintenance.h"
#include "storage/keys/deleted_keys.h"
#include "tests/kit/node_kit.h"
#include "tests/kit/storage_kit.h"

enum { MIB = 1 << 20, FILE_BYTES = 64 << 20 };

TEST(nothing_waits_and_nobody_hurries)
{
    CHECK(!maintenance_is_urgent(0, 0) && maintenance_steps(0, MIB) == MAINTENANCE_STEPS_MIN);
    CHECK(!maintenance_is_urgent(MAINTENANCE_UNSEALED_MAX, MAINTENANCE_QUEUE_BYTES_MAX) &&
          maintenance_steps(MAINTENANCE_UNSEALED_MAX, MIB) == MAINTENANCE_STEPS_MIN);
}

TEST(who_is_behind_hurries)
{
    CHECK(maintenance_is_urgent(0, MAINTENANCE_QUEUE_BYTES_MAX + 1));
    CHECK(maintenance_is_urgent(MAINTENANCE_UNSEALED_MAX + 1, 0));
    CHECK(maintenance_steps(MAINTENANCE_UNSEALED_MAX + 1, 0) > MAINTENANCE_STEPS_MIN);
    CHECK(maintenance_steps(MAINTENANCE_UNSEALED_MAX + 1, MIB) * (uint64_t)MAINTENANCE_STEP_BYTES >=
          2 * (uint64_t)MIB);
}

/* Each round brings so much of the log, for ever, and hashes what it is told to. */
static uint64_t most_files(uint64_t round_bytes)
{
    uint64_t log = 0, sealed = 0, hashed = 0, most = 0;
    for (uint32_t round = 0; round < 100000; round++) {
        log += round_bytes;
        uint64_t files = log / FILE_BYTES - sealed;
        most = files > most ? files : most;
        if (files > 0)
            hashed +=
                maintenance_steps((uint32_t)files, round_bytes) * (uint64_t)MAINTENANCE_STEP_BYTES;
        for (; files > 0 && hashed >= FILE_BYTES; files--, hashed -= FILE_BYTES)
            sealed++;
    }
    return most;
}

TEST(files_that_wait_do_not_grow_without_end)
{
    CHECK(most_files(30 << 10) <= 2);
    CHECK(most_files(200 << 10) <= 3);          /* what full load brought */
    CHECK(most_files(32 * (uint64_t)MIB) <= 4); /* sixteen of the largest items */
}

/* Each flush has `keys` new keys of `size` bytes, each with a tag of its own. A file is trimmed as
 * soon as it is full. Returns the most files that waited to be deleted. */
static uint64_t most_trimmed_files(uint32_t keys, uint64_t size)
{
    const struct state_buffer buffer = {
        .collection.keys.count = keys, .tags.count = keys, .bytes = keys * size};
    uint64_t file_keys = FILE_BYTES / size, written = 0, deleted = 0, steps = 0, most = 0;
    uint64_t file_steps =
        2 * file_keys / KEY_TABLES_STEP_ROWS + file_keys / TRIMMED_TAGS_STEP + 5 * FILE_BYTES / MIB;
    while (written < 50 * file_keys) {
        written += keys;
        uint64_t files = written / file_keys - deleted;
        most = max_u64(most, files);
        steps = files > 0 ? steps + maintenance_steps_for_buffer(0, (uint32_t)files, false, &buffer)
                          : 0;
        deleted += min_u64(files, steps / file_steps);
        steps %= file_steps;
    }
    return most;
}

TEST(no_writer_outruns_a_trim)
{
    for (uint64_t size = 16; size <= MIB; size *= 2)
        CHECK(most_trimmed_files((uint32_t)min_u64(12000, 32 * MIB / size), size) <= 2);
}

/* Under full load there is always a segment to seal. */
TEST(the_check_before_the_first_deletion_does_not_wait_for_the_sealer)
{
    static struct node node;
    static struct state_writer writer;
    struct maintenance maintenance = {.indexes.not_before_ms = UINT64_MAX};
    bool worked;
    node_open(&node, 2);
    seal_all(&node);
    begin_part(&node, 2);
    add_entry(&node, 2);
    write_state(&node);
    CHECK(segment_set_take_writer(&node.segments, node.files[1]));
    node.files[1] = NULL;
    writer.state = node.state;
    writer.durable = node.apply.at.index;
    writer.durable_at.first_id = node.apply.at.last_id;
    writer.durable_at.keep_index = node.apply.at.index;
    CHECK(segment_purge_needs_check(&maintenance.purge, &node.segments, &writer));

    CHECK(maintenance_work(&maintenance, &node.segments, &writer, 1, &worked) == ERR_NONE);
    CHECK(worked && node.segments.handles[1]->sealed);
    CHECK(maintenance.purge.check.phase > STATE_CHECK_OUTCOMES);
    node.state = writer.state;
    maintenance_close(&maintenance);
    node_close(&node);
}

/* The steps after one flush remove twice as many deletions as it can have added. */
TEST(forgotten_deletions_are_removed_faster_than_new_ones_are_written)
{
    enum { KEYS = 12000 };
    const struct state_buffer buffer = {.collection.keys.count = KEYS};
    struct kit kit = kit_make();
    struct state state = {0};
    bool done = false;
    CHECK(state_open(&state, kit_path(&kit, "state.db")) == ERR_NONE);
    CHECK(state_begin(&state) == ERR_NONE && key_tables_create(&state.tables) == ERR_NONE);
    for (uint64_t id = 1; id <= 2 * KEYS; id++) {
        const struct key_row row = {.id = id, .key = SPAN(&id, sizeof id)};
        CHECK(key_tables_write(&state.tables, KEY_DELETION_ADD, &row) == ERR_NONE);
    }
    CHECK(store_commit(&state.store) == ERR_NONE);
    for (uint32_t steps = maintenance_steps_for_buffer(0, 0, true, &buffer); steps-- > 0 && !done;)
        CHECK(deleted_keys_remove(&state.tables, 2 * KEYS, &done) == ERR_NONE);
    CHECK(done);
    CHECK_NUMBER(maintenance_steps_for_buffer(0, 0, false, &buffer), MAINTENANCE_STEPS_MIN);
    state_close(&state);
    kit_drop(&kit);
}

TEST_MAIN()
