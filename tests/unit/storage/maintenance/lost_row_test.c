/* lost_row_test.c - the last row of a segment is lost: the scrub finds that, and a repair accepts
 * only the entry that was there. */
#include "storage/maintenance/scrub.h"
#include "storage/maintenance/segment_repair.h"
#include "tests/kit/node_kit.h"

static void lose_last_row(struct node *node)
{
    sqlite3 *db;
    segment_set_release(node->segments.handles[0]);
    CHECK(sqlite3_open(node->paths[0], &db) == SQLITE_OK);
    CHECK(sqlite3_exec(db, "DELETE FROM log WHERE idx = (SELECT max(idx) FROM log)", NULL, NULL,
                       NULL) == SQLITE_OK);
    CHECK(sqlite3_close(db) == SQLITE_OK);
}

/* Returns the first damage that a pass finds. */
static enum scrub_damage scrub_once(struct scrub *scrub, struct node *node)
{
    enum scrub_damage damage = SCRUB_NO_DAMAGE;
    struct segment_handle *handle;
    for (uint64_t passes = scrub->passes; scrub->passes == passes && damage == SCRUB_NO_DAMAGE;)
        CHECK(scrub_step(scrub, &node->segments, &node->state, 0, &damage, &handle) == ERR_NONE);
    return damage;
}

TEST(the_second_pass_of_the_scrub_finds_it)
{
    for (int sealed = 0; sealed < 2; sealed++) {
        struct node node;
        struct scrub scrub = {0};
        node_open(&node, 2);
        if (sealed)
            seal_all(&node);
        CHECK(scrub_once(&scrub, &node) == SCRUB_NO_DAMAGE);
        lose_last_row(&node);
        CHECK(scrub_once(&scrub, &node) == (sealed ? SCRUB_SEGMENT_DAMAGED : SCRUB_LOG_DAMAGED));
        scrub_close(&scrub);
        node_close(&node);
    }
}

static struct span record_at(const struct node *node, uint64_t index)
{
    struct span rest = bytes_span(&node->kit.records), record = {0};
    while (index-- > 0)
        CHECK(entry_next(&rest, &record));
    return record;
}

/* Returns true if the repair still waits for the lost row. */
static bool give(struct segment_repair *repair, struct node *node, struct span record,
                 uint64_t now_ms)
{
    uint64_t from, to;
    CHECK(segment_repair_add(repair, record, now_ms) == ERR_NONE);
    while (segment_repair_due(repair, &node->segments, now_ms))
        CHECK(segment_repair_step(repair, &node->segments, now_ms) == ERR_NONE);
    return segment_repair_missing(repair, &from, &to) && from == PART_ENTRIES;
}

TEST(a_repair_accepts_no_entry_of_another_log)
{
    struct node node;
    struct segment_repair repair = {0};
    struct log_kit other = {.last = PART_ENTRIES - 1, .term = 2}, fork = other;
    const struct span nothing = {0};
    node_open(&node, 2);
    seal_all(&node);
    lose_last_row(&node);
    struct segment_handle *handle = node.segments.handles[0];
    handle->damaged = true;
    memcpy(fork.hash, entry_hash_of(record_at(&node, PART_ENTRIES - 1)), HASH_SIZE);

    CHECK(give(&repair, &node, nothing, 1));
    CHECK(give(&repair, &node, kit_noop(&other), 1));
    for (size_t at = 0; at < ENTRY_HEADER_SIZE; at++) {
        SCOPED(bytes) corrupt = {0};
        bytes_append_span(&corrupt, record_at(&node, PART_ENTRIES));
        corrupt.data[at] ^= 1;
        CHECK(give(&repair, &node, bytes_span(&corrupt), 1));
    }
    CHECK(!give(&repair, &node, kit_noop(&fork), 1)); /* the next segment does not follow it */
    CHECK(handle->damaged);

    CHECK(give(&repair, &node, nothing, 1 + SEGMENT_REPAIR_RETRY_MS));
    CHECK(!give(&repair, &node, record_at(&node, PART_ENTRIES), 1 + SEGMENT_REPAIR_RETRY_MS));
    CHECK(!handle->damaged);
    kit_close(&other);
    kit_close(&fork);
    segment_repair_close(&repair);
    node_close(&node);
}

TEST_MAIN()
