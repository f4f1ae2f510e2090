/* flush_pace_test.c - the room for writes during a flush, after one of a known duration. */
#include "storage/flush/flush_pace.h"

#include "storage/log/work_item.h"
#include "tests/kit/test.h"

enum { BEGUN_MS = 50000 };

static struct flush_pace after_flush_of(uint64_t duration_ms)
{
    struct flush_pace pace = {0};
    flush_pace_begin(&pace, 1000, false);
    flush_pace_end(&pace, 1000 + duration_ms);
    flush_pace_begin(&pace, BEGUN_MS, false);
    return pace;
}

TEST(the_first_flush_has_all_the_room)
{
    struct flush_pace pace = {0};
    flush_pace_begin(&pace, BEGUN_MS, false);
    CHECK(flush_pace_limit(&pace, BEGUN_MS) == FLUSH_PACE_ALL_BYTES);
}

TEST(after_a_slow_flush_writes_continue_even_if_the_next_takes_twice_as_long)
{
    struct flush_pace pace = after_flush_of(3000);
    size_t limit = flush_pace_limit(&pace, BEGUN_MS);
    CHECK(limit == FLUSH_PACE_FIRST_BYTES);
    for (uint64_t passed_ms = 250; passed_ms <= 6000; passed_ms += 250) {
        size_t next = flush_pace_limit(&pace, BEGUN_MS + passed_ms);
        CHECK(next >= limit + (size_t)64 * WORK_KEY_BYTES && next < FLUSH_PACE_ALL_BYTES);
        limit = next;
    }
}

TEST(a_flush_of_the_usual_duration_releases_most_of_the_room)
{
    for (uint64_t duration_ms = 2; duration_ms < 40000; duration_ms *= 3) {
        struct flush_pace pace = after_flush_of(duration_ms);
        CHECK(flush_pace_limit(&pace, BEGUN_MS + duration_ms) >= FLUSH_PACE_ALL_BYTES / 3 * 2);
    }
}

TEST(only_the_first_flush_that_reads_from_the_disk_is_assumed_to_be_slow)
{
    struct flush_pace pace = after_flush_of(10);
    flush_pace_set_cold(&pace);
    CHECK(flush_pace_limit(&pace, BEGUN_MS + 200) < FLUSH_PACE_ALL_BYTES / 4);
    flush_pace_end(&pace, BEGUN_MS + 200);
    flush_pace_begin(&pace, BEGUN_MS + 300, false);
    flush_pace_set_cold(&pace);
    CHECK(flush_pace_limit(&pace, BEGUN_MS + 500) > FLUSH_PACE_ALL_BYTES / 2);
}

TEST(the_log_that_a_start_finds_is_applied_without_pacing)
{
    struct flush_pace pace = after_flush_of(3000);
    flush_pace_begin(&pace, BEGUN_MS, true);
    flush_pace_set_cold(&pace);
    CHECK(flush_pace_limit(&pace, BEGUN_MS) == FLUSH_PACE_ALL_BYTES);
}

TEST(other_work_may_take_a_third_of_the_time_in_short_pauses)
{
    struct flush_pace pace = {0};
    CHECK(pace.pause_end_ms == 0);
    flush_pace_begin(&pace, BEGUN_MS, false);
    flush_pace_end(&pace, BEGUN_MS + 400);
    CHECK(pace.pause_end_ms == BEGUN_MS + 600);
    flush_pace_end(&pace, BEGUN_MS + 9000);
    CHECK(pace.pause_end_ms == BEGUN_MS + 9500);
}

TEST_MAIN()
