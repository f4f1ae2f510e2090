#include "protocol/zmtp/motion.h"

#include "common/bytes.h"
#include "tests/kit/test.h"

TEST(one_slow_reply_does_not_raise_the_allowance)
{
    struct motion motion = {0};
    motion_note_round_trip(&motion, 2);
    motion_note_round_trip(&motion, 2500);
    CHECK(motion_allowance_ms(&motion) == 2 * MOTION_ROUND_TRIPS);
    motion_note_round_trip(&motion, 1500);
    CHECK(motion_allowance_ms(&motion) == 1500 * MOTION_ROUND_TRIPS);
}

TEST(the_first_round_trip_counts_and_is_bounded)
{
    struct motion motion = {0};
    motion_note_round_trip(&motion, 60000);
    CHECK(motion_allowance_ms(&motion) == MOTION_ROUND_TRIP_MAX_MS * MOTION_ROUND_TRIPS);
}

TEST(a_queue_lengthens_the_round_trip_of_the_path_only_a_little)
{
    static const struct {
        uint32_t least_ms, latest_ms, path_ms;
    } cases[] = {{50, 200, 200}, {50, 1100, MOTION_QUEUED_MAX_MS}, {700, 2100, 700}};
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct motion motion = {0};
        motion_note_round_trip(&motion, 3000);
        motion_note_round_trip(&motion, cases[i].least_ms);
        motion_note_round_trip(&motion, cases[i].latest_ms);
        motion_note_kernel_round_trip(&motion,
                                      &(struct tcp_sample){.round_trip_ms = cases[i].latest_ms});
        CHECK(motion_path_round_trip_ms(&motion) == cases[i].path_ms);
    }
}

TEST(only_a_shrinking_backlog_counts_as_sending)
{
    struct motion motion = {0};
    motion_note_written(&motion, 9000, 1);
    CHECK(!motion_is_sending(&motion, &(struct tcp_sample){.unacknowledged = 8000}, 0));
    CHECK(motion_is_sending(&motion, &(struct tcp_sample){.unacknowledged = 5000}, 0));
    CHECK(!motion_is_sending(&motion, &(struct tcp_sample){.unacknowledged = 5000}, 0));
    struct tcp_sample after_loss = {.unacknowledged = 5000, .segments_delivered = 1};
    CHECK(motion_is_sending(&motion, &after_loss, 0));
}

TEST(the_kernel_of_a_frozen_peer_does_not_count_as_progress)
{
    struct motion motion = {0};
    for (uint32_t i = 1; i < 5; i++) {
        motion_note_written(&motion, 9000, i);
        struct tcp_sample sample = {.unacknowledged = 100, .segments_delivered = i};
        CHECK(!motion_is_sending(&motion, &sample, 0));
    }
}

TEST(the_time_that_bytes_may_spend_in_a_proxy_is_bounded)
{
    struct motion motion = {0};
    motion_note_written(&motion, 1000 * MOTION_BYTES_PER_MS, 50);
    motion_note_written(&motion, 1000 * MOTION_BYTES_PER_MS, 60);
    CHECK(motion.buffered_ms == 2050);
    motion_note_written(&motion, UINT32_MAX, 70);
    CHECK(motion.buffered_ms == 70 + MOTION_BUFFERED_MAX_MS);
}

TEST_MAIN()
