/* reads_test.c - what becomes of a read that waits for a position. */
#include "api/read/read.h"

#include "tests/kit/test.h"

/* Returns true if a watch that waits for change 7 is still pending after `step`, at its deadline.
 * Its read index is 10. */
static bool survives(void (*step)(struct api *), uint64_t applied_index, uint64_t last_id)
{
    const struct read_query query = {.wait_for_id = 7, .read.since = 7};
    struct api *api = bytes_zeroed(1, sizeof *api);
    struct pending_read *pending;
    CHECK(pending_reads_add(&api->pending_reads, &(struct frontend_route){0}, 1, MESSAGE_WATCH_KEYS,
                            &query, &pending) == ERR_NONE);
    pending->state = PENDING_READ_BARRIER;
    pending->needs_index = pending->has_index = true;
    pending->read_index = 10;
    pending->deadline_ms = api->base.loop.now_ms = PENDING_READS_BARRIER_MS;
    api->state.applied_index = applied_index;
    api->state.last_id = last_id;
    step(api);
    bool is_pending = pending_reads_is_busy(&api->pending_reads);
    pending_reads_close(&api->pending_reads);
    bytes_free(api);
    return is_pending;
}

/* In a turn of the loop, timers run after the feed is read, and before reads_wake. */
TEST(a_position_that_is_reached_in_the_turn_of_the_deadline_is_not_ahead)
{
    CHECK(survives(reads_expire, 10, 7));
}

TEST(a_position_that_is_not_reached_fails_at_the_deadline)
{
    CHECK(!survives(reads_expire, 9, 6));
    CHECK(!survives(reads_expire, 10, 6));
}

TEST(a_position_beyond_the_applied_read_index_is_refused_without_waiting)
{
    CHECK(survives(reads_wake, 9, 6));
    CHECK(!survives(reads_wake, 10, 6));
}

TEST_MAIN()
