/* page_queue_test.c - a page is given out only where it starts, and the window follows the program.
 */
#include "client/c/follow/page_queue.h"

#include "tests/kit/test.h"

static struct page_queue ahead;

/* `sent` is 0 for a node that does not push. */
static bool add(uint64_t since, uint64_t scanned_to, uint64_t sent)
{
    const struct message message = {
        .type = MESSAGE_LIST_IS,
        .list_is = {
            .since = since, .scanned_to = scanned_to, .sent = sent, .encoded = SPAN("\x90", 1)}};
    return page_queue_add(&ahead, &message);
}

/* Returns where the page ends, or 0 if there is none. */
static uint64_t take(uint64_t position)
{
    struct queued_page *page = page_queue_take(&ahead, position);
    uint64_t end = page != NULL ? page->reply.scanned_to : 0;
    if (page != NULL)
        page_queue_close_page(page);
    return end;
}

TEST(a_duplicate_is_ignored_and_a_gap_ends_the_request)
{
    page_queue_begin(&ahead, 10);
    CHECK(add(10, 20, 1) && add(10, 20, 1) && add(20, 30, 2) && !add(40, 50, 4));
    CHECK(take(10) == 20 && take(20) == 30 && take(30) == 0 && ahead.bytes == 0);
}

TEST(a_single_reply_starts_where_the_pushed_pages_end)
{
    page_queue_begin(&ahead, 10);
    CHECK(add(10, 20, 1) && add(0, 30, 0));
    CHECK(take(10) == 20 && take(19) == 0);
    CHECK(!add(30, 40, 3) && take(30) == 0);
}

TEST(the_window_is_what_the_program_reads_in_three_round_trips)
{
    static const struct {
        uint64_t bytes_per_ms, round_trip_ms, window;
    } cases[] = {{100000, 0, 6000000},
                 {50, 200, PAGE_QUEUE_WINDOW_MIN},
                 {1000, 40, 750000}, /* the round trip may have grown */
                 {4000, 40, 1 << 20},
                 {100000, 40, 12000000},
                 {100000, 200, PAGE_QUEUE_WINDOW_MAX}};
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        ahead = (struct page_queue){0};
        for (uint64_t now_ms = 1; now_ms <= 1000; now_ms++) {
            page_queue_note_arrival(&ahead, cases[i].bytes_per_ms, 0, now_ms);
            page_queue_adjust(&ahead, cases[i].bytes_per_ms, cases[i].round_trip_ms, now_ms);
        }
        CHECK(ahead.window == cases[i].window);
    }
}

TEST(pages_that_arrived_during_a_call_do_not_multiply_the_window)
{
    ahead = (struct page_queue){0};
    for (uint64_t page = 1; page <= 4; page++)
        page_queue_note_arrival(&ahead, 64 << 10, 0, 1000 * page);
    for (int page = 0; page < 4; page++)
        page_queue_adjust(&ahead, 64 << 10, 50, 4000);
    CHECK_NUMBER(ahead.window, 64 << 10);
}

TEST_MAIN()
