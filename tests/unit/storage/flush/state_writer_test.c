/* late: state and log at a start, and what is taken in afterwards. */
#include "storage/flush/state_writer.h"

#include "storage/file/disk_space.h"
#include "storage/state/state_damage.h"
#include "storage/state/state_load.h"
#include "tests/kit/node_kit.h"
#include "tests/kit/test.h"

/* It is found while the apply thread loads it already; the next start makes it anew, from the whole
 * log. */
TEST(a_state_that_disagrees_is_made_anew_by_the_next_start)
{
    struct node node;
    struct recovered_segment segments[PARTS] = {0};
    struct state_writer writer = {0};
    node_open(&node, 2);
    node.flush.at.last_id++;
    state_buffer_set_mark(&node.flush, &node.flush.at);
    write_state(&node);
    state_close(&node.state);
    const struct recovered found = node_found(&node, segments);
    uint64_t last_id = node.apply.at.last_id;
    segment_set_close(&node.segments);
    CHECK(state_writer_open(&writer, node.directory, &found) == ERR_NONE);
    CHECK(writer.written == found.last_index);
    CHECK(state_writer_open_segments(&writer, &node.segments, &found) == ERR_IO);
    CHECK(state_damage_is_marked(node.state_path));
    state_writer_close(&writer);
    segment_set_close(&node.segments);
    CHECK(state_writer_open(&writer, node.directory, &found) == ERR_NONE);
    CHECK(writer.written == 0);
    CHECK(!state_damage_is_marked(node.state_path));
    CHECK(state_writer_open_segments(&writer, &node.segments, &found) == ERR_NONE);
    CHECK(node.segments.last_id == 0);
    struct span rest = bytes_span(&node.kit.records), record;
    struct apply_source source = {.outcome = find_waiting, .owner = &writer.buffer};
    struct bytes effects = {0};
    apply_close(&node.apply);
    apply_open(&node.apply, (const uint8_t[HASH_KEY_SIZE]){1});
    while (entry_next(&rest, &record)) {
        struct entry entry;
        CHECK(entry_decode(record, &entry) == ERR_NONE);
        CHECK(apply_entry(&node.apply, &entry, &source, &effects) == ERR_NONE);
        CHECK(state_writer_add_effects(&writer, &node.segments, bytes_span(&effects)) == ERR_NONE);
        segment_set_advance(&node.segments, entry.index);
        bytes_clear(&effects);
    }
    CHECK(node.segments.last_id == last_id);
    struct state_tag third;
    CHECK(state_buffer_find_tag(&writer.buffer, &writer.state, SPAN_TEXT("third"), &third) ==
          ERR_NONE);
    CHECK(third.count > 1 && third.last > third.first && third.last <= last_id);
    bytes_close(&effects);
    state_writer_close(&writer);
    node_close(&node);
}

/* Applies one more entry of the log. */
static void take_next(struct node *node, struct state_writer *writer, struct span record)
{
    struct apply_source source = {.outcome = find_outcome, .owner = node};
    struct bytes effects = {0};
    struct entry entry;
    CHECK(entry_decode(record, &entry) == ERR_NONE);
    CHECK(apply_entry(&node->apply, &entry, &source, &effects) == ERR_NONE);
    CHECK(state_writer_add_effects(writer, &node->segments, bytes_span(&effects)) == ERR_NONE);
    state_buffer_set_mark(&writer->buffer, &node->apply.at);
    bytes_close(&effects);
}

/* Who ends as corrupt is never started again, and nobody would mend it. */
TEST(damage_that_is_met_at_work_is_left_to_the_next_start)
{
    const char *spoils[] = {"UPDATE tags SET last = last + 1", "UPDATE mark SET crc = crc + 1",
                            "UPDATE outcomes SET ts = ts + 1"};
    for (size_t i = 0; i < COUNT_OF(spoils); i++) {
        struct node node;
        struct recovered_segment segments[PARTS] = {0};
        struct state_writer writer = {0};
        node_open(&node, 1);
        const struct recovered found = node_found(&node, segments);
        state_close(&node.state);
        segment_set_close(&node.segments);
        CHECK(state_writer_open(&writer, node.directory, &found) == ERR_NONE);
        CHECK(state_writer_open_segments(&writer, &node.segments, &found) == ERR_NONE);
        CHECK(store_run(&writer.state.store, spoils[i]) == ERR_NONE);
        take_next(&node, &writer, kit_put(&node.kit, 1000, 1, 1, "third", "one more"));
        struct outcome outcome;
        enum err err = i == 0   ? state_writer_flush(&writer, &node.segments, 1)
                       : i == 1 ? state_writer_checkpoint(&writer, 1)
                                : state_load_outcome(&writer.state, 5, &outcome);
        CHECK(err == ERR_IO);
        CHECK(state_damage_is_marked(node.state_path));
        state_writer_close(&writer);
        node_close(&node);
    }
}

TEST(a_long_wal_is_checkpointed_after_the_start_and_emptied_at_the_end)
{
    struct node node;
    struct recovered_segment segments[PARTS] = {0};
    struct state_writer writer = {0};
    node_open(&node, 1);
    const struct recovered found = node_found(&node, segments);
    segment_set_close(&node.segments);
    /* node.state stays open, so its WAL remains as after a crash. */
    CHECK(store_run(&node.state.store, "CREATE TABLE filler AS SELECT zeroblob(2000000);"
                                       "DROP TABLE filler") == ERR_NONE);
    CHECK(state_writer_open(&writer, node.directory, &found) == ERR_NONE);
    CHECK(state_writer_open_segments(&writer, &node.segments, &found) == ERR_NONE);
    CHECK(writer.written == found.last_index && writer.durable == 0);
    struct flush_facts facts = state_writer_facts(&writer, &node.segments, 1);
    CHECK(flush_policy_decide(&facts) == FLUSH_ACTION_CHECKPOINT);
    CHECK(state_writer_checkpoint(&writer, 1) == ERR_NONE);
    CHECK(writer.durable == found.last_index);
    CHECK(state_writer_finish(&writer, &node.segments, 2) == ERR_NONE);
    CHECK(disk_space_of_file(node.state_path, "-wal") == 0);
    state_writer_close(&writer);
    node_close(&node);
}

TEST_MAIN()
