/* Indexes of segments whose outcomes have expired. The log contains duplicates, and a write that
 * only apply knows to have failed. */
#include "storage/maintenance/index_repair.h"
#include "tests/kit/node_kit.h"

#include "common/file.h"
#include "storage/log/work_item.h"
#include "storage/maintenance/maintenance.h"

enum { PAGE = 4096 };

static struct node node;
static struct bytes all_rows;

static void repair_all(void)
{
    struct index_repair repair = {0};
    struct segment_handle *handle;
    while ((handle = index_repair_next(&repair, &node.segments, UINT64_MAX)) != NULL)
        CHECK(index_repair_step(&repair, &node.segments, handle, &node.state) == ERR_NONE);
}

static struct span read_rows(void)
{
    struct message_read read = {.since = node.segments.first_id - 1, .limit = 1000};
    return ask(&node, read, "all")->rows;
}

static void open_old_node(uint64_t first_id)
{
    node_open(&node, 2);
    take(&node, kit_put(&node.kit, 9999, 0, 2, NULL, "too old"), 1);
    for (uint32_t part = 2; part < PARTS; part++) {
        write_state(&node);
        begin_part(&node, part);
        for (uint32_t i = 0; i < PART_ENTRIES; i++)
            add_entry(&node, part);
    }
    node.apply.at.first_id = first_id;
    CHECK(segment_set_hash(&node.segments, first_id - 1, node.apply.at.cut_hash) == ERR_NONE);
    state_buffer_set_mark(&node.flush, &node.apply.at);
    seal_all(&node);
    CHECK(store_run(&node.state.store, "DELETE FROM outcomes WHERE last < 152") == ERR_NONE);
    CHECK(restart(&node) == ERR_NONE);
    bytes_clear(&all_rows);
    bytes_append_span(&all_rows, read_rows());
    CHECK(all_rows.size > 0);
}

static const char *index_of(uint32_t part)
{
    static char path[160];
    (void)snprintf(path, sizeof path, "%s.index", node.paths[part]);
    return path;
}

static void check_recovery(uint32_t part, struct span file)
{
    CHECK(file_replace(index_of(part), file, 0600, FILE_NO_SYNC) == ERR_NONE);
    CHECK(restart(&node) == ERR_NONE);
    struct segment_handle *handle = node.segments.handles[part];
    handle->index_damaged = handle->indexed && !span_equal(read_rows(), bytes_span(&all_rows));
    if (handle->index_damaged)
        CHECK(index_repair_step(&(struct index_repair){0}, &node.segments, handle, &node.state) ==
              ERR_NONE);
    CHECK(span_equal(read_rows(), bytes_span(&all_rows)));
}

/* Destroys `size` bytes, or flips one bit if that is 1, at every `step` up to `end`. */
static void sweep(uint32_t part, size_t size, size_t step, size_t end)
{
    SCOPED(bytes) intact = {0};
    const char *reason;
    CHECK(file_read(index_of(part), MiB(1), 0, &intact, &reason) == ERR_NONE);
    for (size_t at = 0; at < min_u64(end, intact.size); at += step) {
        SCOPED(bytes) file = {0};
        bytes_append_span(&file, bytes_span(&intact));
        memset(file.data + at, size == 1 ? file.data[at] ^ 4 : 0, size);
        check_recovery(part, bytes_span(&file));
    }
    check_recovery(part, bytes_span(&intact));
}

TEST(an_index_without_saved_runs_survives_the_loss_of_any_page)
{
    for (uint64_t first_id = 1; first_id <= 2; first_id++) {
        open_old_node(first_id);
        for (uint32_t part = 0; part + 1 < PARTS; part++)
            sweep(part, PAGE, PAGE, SIZE_MAX);
        node_close(&node);
    }
}

TEST(an_index_survives_a_wrong_bit_in_its_header_or_schema)
{
    open_old_node(2);
    sweep(1, 1, 1, 110);
    sweep(1, 1, 23, PAGE);
    node_close(&node);
}

TEST(saved_runs_replace_all_index_files)
{
    open_old_node(2);
    repair_all();
    for (uint32_t part = 0; part + 1 < PARTS; part++)
        check_recovery(part, SPAN("", 0));
    node_close(&node);
}

TEST(a_lost_index_is_guessed_if_only_duplicates_had_no_effect)
{
    open_old_node(1);
    check_recovery(0, SPAN("", 0));
    node_close(&node);
}

TEST(an_index_that_cannot_be_rebuilt_is_kept)
{
    open_old_node(2);
    CHECK(truncate(index_of(1), 2L * PAGE) == 0);
    SCOPED(segment_index) index = {0};
    CHECK(index_rebuild_segment(node.segments.handles[1], &node.state, &index) == ERR_CORRUPT);
    node.segments.handles[1]->index_damaged = true;
    repair_all();
    CHECK(access(index_of(1), F_OK) == 0);
    CHECK(ask(&node, (struct message_read){.since = 200, .limit = 3}, NULL)->count == 3);
    node_close(&node);
}

/* The count makes the node drop a snapshot, which may have been made while the job was running. */
TEST(an_index_counts_as_replaced_only_when_its_job_has_ended)
{
    struct maintenance maintenance = {.remove_not_before_ms = UINT64_MAX,
                                      .low_disk.due_ms = UINT64_MAX,
                                      .indexes.not_before_ms = UINT64_MAX};
    struct state_writer writer = {0};
    struct queue queue = {0};
    bool worked;
    open_old_node(1);
    CHECK(queue_open(&queue, SIZE_MAX) == ERR_NONE);
    node.segments.job.state_queue = &queue;
    maintenance.scrub = (struct scrub){.phase = SCRUB_INDEX_FILE,
                                       .next_index = node.segments.handles[0]->first,
                                       .index_damage = SCRUB_TIMES_DAMAGED};
    CHECK(maintenance_work(&maintenance, &node.segments, &writer, 1, &worked) == ERR_NONE);
    CHECK(index_job_is_running(&node.segments.job) && node.segments.reindexed == 0);
    CHECK(index_job_end(&node.segments.job) == ERR_NONE && node.segments.reindexed == 1);
    work_item_free(queue_pop(&queue));
    queue_close(&queue);
    maintenance_close(&maintenance);
    node_close(&node);
}

TEST_MAIN()
