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

/* A thousand updates of 200 bytes a second take about this much memory. */
enum { WRITTEN_PER_MS = 800 };

TEST(a_rewrite_of_four_minutes_and_its_slow_flushes_do_not_delay_a_thousand_updates_a_second)
{
    struct flush_pace pace = after_flush_of(500);
    uint64_t now_ms = BEGUN_MS;
    flush_pace_begin_backlog(&pace, now_ms, FLUSH_PACE_BACKLOG_BYTES, 0);
    for (uint64_t job_ms = 240000; pace.backlog_bytes > 0; job_ms /= 3) {
        for (uint64_t passed_ms = 0; passed_ms <= job_ms; passed_ms += 100)
            CHECK(flush_pace_limit(&pace, now_ms + passed_ms) > passed_ms * WRITTEN_PER_MS);
        flush_pace_end(&pace, now_ms += job_ms);
        flush_pace_shrink_backlog(&pace, job_ms * WRITTEN_PER_MS);
        flush_pace_begin(&pace, now_ms, false);
    }
    CHECK(flush_pace_limit(&pace, now_ms) == FLUSH_PACE_ALL_BYTES);
}

TEST(a_backlog_is_bounded_and_ends_however_fast_the_writers_are)
{
    const uint64_t month_ms = 30ull * 86400 * 1000;
    struct flush_pace pace = {0};
    flush_pace_begin_backlog(&pace, 0, FLUSH_PACE_BACKLOG_BYTES, 0);
    for (uint32_t flushes = 0; pace.backlog_bytes > 0; flushes++) {
        size_t bytes = flush_pace_limit(&pace, month_ms);
        CHECK(bytes <= FLUSH_PACE_BACKLOG_BYTES + FLUSH_PACE_FIRST_BYTES && flushes < 12);
        flush_pace_shrink_backlog(&pace, bytes);
    }
}

TEST(what_waits_at_the_start_of_a_rewrite_leaves_room_for_more)
{
    struct flush_pace pace = {0};
    flush_pace_begin_backlog(&pace, BEGUN_MS, FLUSH_PACE_BACKLOG_BYTES, MiB(40));
    CHECK(flush_pace_limit(&pace, BEGUN_MS) >= MiB(40) + FLUSH_PACE_FIRST_BYTES);
}

TEST_MAIN()
