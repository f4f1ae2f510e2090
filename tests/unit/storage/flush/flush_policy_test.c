/* flush_policy_test.c - what the state thread does next, for each combination of facts. */
#include "storage/flush/flush_policy.h"

#include "common/bytes.h"
#include "tests/kit/test.h"

enum { NOW = 100000 };

/* A row lists the facts that differ from these: nothing was added for long, and the last checkpoint
 * has just ended. */
#pragma GCC diagnostic ignored "-Woverride-init"
#define ROW(action, full_disk_action, ...)                                                     \
    {                                                                                          \
        __LINE__, FLUSH_ACTION_##action, FLUSH_ACTION_##full_disk_action,                      \
        {                                                                                      \
            .now_ms = NOW, .is_durable = true, .has_checkpointed = true, .checkpoint_ms = NOW, \
            __VA_ARGS__                                                                        \
        }                                                                                      \
    }

/* clang-format off */
static const struct {
    int line;
    enum flush_action action, full_disk_action;
    struct flush_facts facts;
} rows[] = {
    ROW(STEP,          STEP,       .is_dirty = false),
    ROW(FLUSH,         STEP,       .is_full = true, .added_ms = NOW, .flushed_ms = NOW),
    ROW(STEP,          STEP,       .is_dirty = true, .flushed_ms = NOW - 499),
    ROW(FLUSH,         STEP,       .is_dirty = true, .flushed_ms = NOW - 500),
    /* A growing buffer waits longer, unless a key in it expires. */
    ROW(FLUSH,         STEP,       .is_dirty = true, .flushed_ms = NOW - 500, .added_ms = NOW - 50),
    ROW(STEP,          STEP,       .is_dirty = true, .flushed_ms = NOW - 1999, .added_ms = NOW - 49),
    ROW(FLUSH,         STEP,       .is_dirty = true, .flushed_ms = NOW - 2000, .added_ms = NOW),
    ROW(FLUSH,         STEP,       .is_dirty = true, .flushed_ms = NOW - 500, .added_ms = NOW, .has_ttl = true),
    /* Other work delays a flush that is due. */
    ROW(STEP,          STEP,       .steps_due = 1),
    ROW(STEP_OR_FLUSH, STEP,       .is_full = true, .steps_due = 1),
    ROW(STEP_OR_FLUSH, STEP,       .is_full = true, .is_snapshot_due = true, .pause_end_ms = NOW + 1),
    ROW(FLUSH,         STEP,       .is_full = true, .is_snapshot_due = true, .pause_end_ms = NOW),
    ROW(FLUSH,         STEP,       .is_full = true, .pause_end_ms = NOW + 1),
    /* A checkpoint needs something to make durable, and a reason. */
    ROW(STEP,          STEP,       .seal_waits = true, .purge_waits = true, .has_checkpointed = false, .checkpoint_ms = 0),
    ROW(STEP,          STEP,       .is_durable = false, .checkpoint_ms = NOW - 29999),
    ROW(CHECKPOINT,    STEP,       .is_durable = false, .checkpoint_ms = NOW - 30000),
    ROW(CHECKPOINT,    STEP,       .is_durable = false, .has_checkpointed = false),
    ROW(CHECKPOINT,    STEP,       .is_durable = false, .seal_waits = true),
    ROW(CHECKPOINT,    CHECKPOINT, .is_durable = false, .purge_waits = true),
    ROW(CHECKPOINT,    CHECKPOINT, .has_moved_data = true),
    /* It precedes a flush and other work, except in the pause after a failed one. */
    ROW(CHECKPOINT,    CHECKPOINT, .has_moved_data = true, .not_before_ms = NOW, .is_full = true, .steps_due = 1),
    ROW(FLUSH,         STEP,       .has_moved_data = true, .not_before_ms = NOW + 1, .is_full = true),
    ROW(STEP,          STEP,       .is_durable = false, .purge_waits = true, .seal_waits = true, .not_before_ms = NOW + 1),
};
/* clang-format on */

TEST(each_row_gives_its_action_with_free_space_and_on_a_full_disk)
{
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        struct flush_facts facts = rows[i].facts;
        if (flush_policy_decide(&facts) != rows[i].action)
            fail_msg("the row in line %d, with free space", rows[i].line);
        facts.is_disk_full = true;
        if (flush_policy_decide(&facts) != rows[i].full_disk_action)
            fail_msg("the row in line %d, on a full disk", rows[i].line);
    }
}

TEST_MAIN()
