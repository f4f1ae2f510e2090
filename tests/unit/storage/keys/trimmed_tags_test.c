/* What is proved about trimmed changes, compared with a walk over all changes. */
#include "storage/keys/trimmed_tags.h"

#include "tests/kit/node_kit.h"
#include "tests/kit/texts_kit.h"

#include <stdio.h>

enum { DEVICES = TRIMMED_TAGS_STEP + 200, IDS_MAX = 2000 };

static struct node node;
static struct trimmed_tags trimmed;
static struct bytes rows;
static struct texts tags_of[IDS_MAX];

/* Sealed segments, and an open one with more tags than one step records. */
static int set_up(void **state)
{
    struct span rest, row, hash;
    struct change change;
    uint64_t id, ts;
    char tag[32];
    node_open(&node, PARTS);
    node.filling = true;
    CHECK(store_begin(&node.files[PARTS - 1]->store) == ERR_NONE);
    for (unsigned device = 0; device < DEVICES; device++) {
        (void)snprintf(tag, sizeof tag, "device/%u", device);
        take(&node, kit_put(&node.kit, 1000 + device, 1, 1, tag, "x"), PARTS - 1);
    }
    CHECK(store_commit(&node.files[PARTS - 1]->store) == ERR_NONE);
    write_state(&node);
    seal_all(&node);
    CHECK(node.segments.handles[0]->indexed && node.segments.last_id < IDS_MAX);
    bytes_append_span(&rows, ask(&node, (struct message_read){.limit = IDS_MAX}, NULL)->rows);
    for (rest = bytes_span(&rows); wire_take(&rest, &row);) {
        CHECK(change_row_decode(row, &id, &ts, &hash, &change) == ERR_NONE);
        tags_of[id] = change.tags;
    }
    CHECK(trimmed_tags_open(&trimmed, &node.state.store) == ERR_NONE);
    return 0;
}

static int tear_down(void **state)
{
    bytes_close(&rows);
    node_close(&node);
    return 0;
}

/* Returns the number of steps. */
static uint32_t trim(uint64_t first_id)
{
    uint32_t steps = 0;
    node.segments.first_id = first_id;
    for (; trimmed_tags_due(&trimmed, &node.segments); steps++)
        CHECK(trimmed_tags_step(&trimmed, &node.state.store, &node.segments) == ERR_NONE);
    return steps;
}

static bool is_proved(const char *any, const char *all, uint64_t since)
{
    const struct texts lists[] = {texts_of(any), texts_of(all), texts_of("")};
    const struct filter filter = {&lists[0], &lists[1], &lists[2]};
    uint64_t clear_to;
    CHECK(trimmed_tags_prove(&trimmed, &node.state.store, &filter, since, &clear_to) == ERR_NONE);
    return clear_to + 1 == node.segments.first_id;
}

static bool has_missed(const char *any, uint64_t since)
{
    const struct texts lists[] = {texts_of(any), texts_of("")};
    const struct filter filter = {&lists[0], &lists[1], &lists[1]};
    for (uint64_t id = since + 1; id < node.segments.first_id; id++)
        if (filter_matches(&filter, &tags_of[id]))
            return true;
    return false;
}

static void check_positions(void)
{
    static const char *const filters[] = {"rare", "odd/*",    "odd/one rare", "odd",
                                          "",     "device/*", "device/1100",  "never"};
    for (size_t i = 0; i < COUNT_OF(filters); i++)
        for (uint64_t since = 0; since < node.segments.first_id; since += 1 + since / 100)
            CHECK(is_proved(filters[i], "", since) == !has_missed(filters[i], since));
}

TEST(a_proof_is_exact_after_each_trim_and_after_a_restart)
{
    static const uint64_t first_ids[] = {2, 30, 31, 200, 400};
    for (size_t i = 0; i < COUNT_OF(first_ids); i++) {
        CHECK(trim(first_ids[i]) > 0);
        check_positions();
    }
    CHECK(trim(node.segments.last_id) == 2);
    CHECK(trimmed_tags_open(&trimmed, &node.state.store) == ERR_NONE);
    CHECK(!trimmed_tags_due(&trimmed, &node.segments));
    check_positions();
    CHECK(is_proved("", "all never", 0) && !is_proved("", "all", 0));
}

TEST(a_proof_reveals_nothing_about_tags_outside_of_any)
{
    trim(400);
    CHECK(!is_proved("all", "rare", 0) && !is_proved("all", "never", 0));
    CHECK(!is_proved("odd/*", "odd/one", 0) && is_proved("odd/*", "odd/never", 0));
}

TEST(nothing_is_proved_about_a_trim_that_was_not_recorded)
{
    node.segments.first_id = 200;
    trimmed_tags_skip(&trimmed, &node.segments);
    trim(300);
    CHECK(trimmed_tags_open(&trimmed, &node.state.store) == ERR_NONE);
    CHECK(is_proved("never", "", 199) && !is_proved("never", "", 198));
}

/* The copy of state.db in a backup can have recorded a trim that the restored log never sees. */
TEST(a_trim_that_the_log_has_lost_is_recorded_again)
{
    trim(400);
    CHECK(store_run(&node.state.store, "DELETE FROM trimmed_tags WHERE newest >= 200") == ERR_NONE);
    CHECK(trimmed_tags_open(&trimmed, &node.state.store) == ERR_NONE);
    trim(2);
    CHECK(trimmed_tags_open(&trimmed, &node.state.store) == ERR_NONE);
    trim(400);
    check_positions();
}

TEST(a_corrupt_row_proves_nothing)
{
    trim(300);
    CHECK(!is_proved("rare", "", 1));
    CHECK(store_run(&node.state.store, "UPDATE trimmed_tags SET newest = 1") == ERR_NONE);
    CHECK(!is_proved("rare", "", 1));
    CHECK(store_run(&node.state.store, "UPDATE trimmed_range SET next = 900") == ERR_NONE);
    CHECK(trimmed_tags_open(&trimmed, &node.state.store) == ERR_NONE && trimmed.to == 1);
}

TEST_MAIN_FIXTURE(set_up, tear_down)
