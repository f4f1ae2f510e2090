/* shared_pages_test.c - one query serves many readers, and none of them gets an older result than a
 * query of its own would have had. */
#include "api/core/shared_pages.h"
#include "protocol/log/watch_position.h"
#include "tests/kit/test.h"

static struct shared_pages pages;
static const uint8_t rows[MiB(1)];

static void add(uint64_t ticket, const char *prefix, uint64_t version)
{
    const struct message_read_watch query = {
        .ticket = ticket, .prefix = SPAN_TEXT(prefix), .bytes = MiB(1), .applied_index = ticket};
    shared_pages_add(&pages, &query, true, version);
}

/* Answers all queries that may be sent, with the version as `count`. Returns their number. */
static uint32_t answer(uint64_t version, uint64_t now_ms, size_t size)
{
    struct message query;
    uint32_t count = 0;
    for (; shared_pages_next_query(&pages, version, now_ms, &query); count++)
        shared_pages_on_result(&pages,
                               &(struct message_watch_read){.ticket = query.read_watch.ticket,
                                                            .rows = SPAN(rows, size),
                                                            .count = version,
                                                            .cpu_us = 7},
                               now_ms);
    return count;
}

static struct message_watch_read serve(uint64_t version, uint64_t now_ms)
{
    struct message_watch_read result = {0};
    (void)shared_pages_next_reader(&pages, false, version, now_ms, &result);
    return result;
}

TEST(equal_queries_are_sent_once_and_their_queues_take_turns)
{
    add(1, "a", 1);
    add(2, "a", 1);
    add(3, "b", 1);
    CHECK(answer(1, 0, 10) == 2);
    struct message_watch_read first = serve(1, 0), second = serve(1, 0), third = serve(1, 0);
    CHECK(first.ticket == 1 && second.ticket == 3 && third.ticket == 2 && serve(1, 0).ticket == 0);
    CHECK(first.cpu_us == 7 && third.cpu_us == 0 && third.rows.size == 10);
    add(4, "a", 1);
    CHECK(answer(1, 0, 10) == 0 && serve(1, 0).ticket == 4);
    shared_pages_expire(&pages, SHARED_PAGES_FRESH_MS);
    CHECK(pages.by_query.count == 0);
}

TEST(a_reader_that_arrives_after_a_change_gets_a_new_result)
{
    add(1, "a", 1);
    CHECK(answer(1, 0, 10) == 1);
    add(2, "a", 2);
    CHECK(serve(2, 0).count == 1 && serve(2, 0).ticket == 0);
    CHECK(answer(2, 0, 10) == 1 && serve(2, 0).count == 2);
    add(3, "a", 3);
    CHECK(serve(3, 0).ticket == 0 && answer(3, 0, 10) == 1 && serve(3, 0).count == 3);
    shared_pages_close(&pages);
}

TEST(the_next_page_of_a_scan_is_read_ahead_unless_the_log_has_changed)
{
    SCOPED(bytes) position = {0};
    struct message query;
    watch_position_encode(&(struct watch_position){.phase = WATCH_SCAN, .history = 1}, &position);
    add(1, "a", 1);
    CHECK(shared_pages_next_query(&pages, 1, 0, &query));
    const struct message_watch_read first = {.ticket = query.read_watch.ticket,
                                             .position = bytes_span(&position)};
    shared_pages_on_result(&pages, &first, 0);
    CHECK(serve(1, 0).ticket == 1);
    shared_pages_read_ahead(&pages, 2);
    CHECK(answer(2, 0, 10) == 0);
    shared_pages_read_ahead(&pages, 1);
    CHECK(answer(1, 0, sizeof rows) == 1 && serve(1, 0).ticket == 0 && serve(1, 0).ticket == 0);
    const struct message_read_watch next = {
        .ticket = 2, .prefix = SPAN_TEXT("a"), .bytes = MiB(1), .position = first.position};
    shared_pages_add(&pages, &next, true, 1);
    CHECK(answer(1, 0, 10) == 0 && serve(1, 0).ticket == 2);
    shared_pages_close(&pages);
}

TEST(only_the_result_that_was_served_last_lends_its_changes)
{
    add(1, "a", 1);
    add(2, "b", 1);
    CHECK(answer(1, 0, 10) == 2);
    struct span first = serve(1, 0).rows;
    const struct blob *changes = shared_pages_lender(&pages, first);
    CHECK(changes != NULL && changes->size == 11 && changes->data[0] == 0x91); /* an array of one */
    struct span second = serve(1, 0).rows;
    CHECK(span_equal(first, second) && shared_pages_lender(&pages, first) == NULL);
    pages.served->hidden = blob_copy(second);
    CHECK(shared_pages_lender(&pages, blob_span(pages.served->hidden)) == pages.served->hidden);
    add(3, "b", 2);
    CHECK(answer(2, 0, 10) == 1 && serve(2, 0).ticket == 3 && pages.served->hidden == NULL);
    shared_pages_close(&pages);
    CHECK(pages.served == NULL);
}

TEST(the_end_of_a_long_queue_gets_the_present_state)
{
    for (uint64_t ticket = 1; ticket <= 4; ticket++)
        add(ticket, "a", 1);
    CHECK(answer(1, 0, 10) == 1);
    CHECK(serve(2, 0).ticket == 1 && serve(1, 9000).ticket == 2);
    CHECK(serve(2, SHARED_PAGES_FRESH_MS - 1).ticket == 3 && serve(2, 9000).ticket == 0);
    CHECK(answer(2, 9000, 10) == 1 && serve(2, 9000).count == 2);
    shared_pages_close(&pages);
}

TEST(distinct_queries_wait_until_earlier_results_are_sent)
{
    uint32_t served = 0;
    for (uint64_t ticket = 1; ticket <= 100; ticket++)
        add(ticket, (char[]){(char)ticket, 0}, 1);
    CHECK(answer(1, 0, MiB(1)) == SHARED_PAGES_BUSY_BYTES / MiB(1));
    while (serve(1, 0).ticket == served + 1) {
        served++;
        CHECK(answer(1, 0, MiB(1)) <= 1);
        CHECK(pages.lists[SHARED_PAGE_IDLE].bytes <= SHARED_PAGES_IDLE_BYTES + MiB(2));
    }
    CHECK(served == 100);
    shared_pages_close(&pages);
}

TEST(a_full_network_holds_up_only_large_results_with_many_readers)
{
    struct message_watch_read result;
    uint32_t served = 0;
    for (uint64_t ticket = 1; ticket <= 100; ticket++)
        add(ticket, "fleet", 1);
    CHECK(answer(1, 0, MiB(1)) == 1);
    while (shared_pages_next_reader(&pages, true, 1, 0, &result))
        served++;
    CHECK(served == SHARED_PAGES_FIRST_READERS);
    add(101, "other", 1);
    CHECK(answer(1, 0, MiB(1)) == 1 && shared_pages_next_reader(&pages, true, 1, 0, &result));
    CHECK(result.ticket == 101);
    for (uint64_t ticket = 201; ticket <= 300; ticket++)
        add(ticket, "small", 1);
    CHECK(answer(1, 0, 10) == 1);
    for (uint64_t ticket = 201; ticket <= 300; ticket++)
        CHECK(shared_pages_next_reader(&pages, true, 1, 0, &result) && result.ticket == ticket);
    shared_pages_close(&pages);
}

TEST(a_reader_that_cannot_wait_is_not_put_behind_the_others)
{
    for (uint64_t ticket = 1; ticket <= 3; ticket++)
        add(ticket, "a", 1);
    shared_pages_add(
        &pages,
        &(struct message_read_watch){.ticket = 4, .prefix = SPAN_TEXT("a"), .bytes = MiB(1)}, false,
        1);
    CHECK(answer(1, 0, 10) == 2 && serve(1, 0).ticket == 1 && serve(1, 0).ticket == 4);
    shared_pages_close(&pages);
}

TEST(readers_of_long_pages_are_moved_to_short_ones_in_their_order)
{
    struct message query;
    add(1, "a", 2);
    add(2, "a", 2);
    CHECK(answer(2, 0, MiB(1)) == 1);
    shared_pages_shorten(&pages, 100);
    CHECK(serve(2, 0).ticket == 0 && shared_pages_next_query(&pages, 2, 0, &query));
    CHECK(query.read_watch.bytes == 100 && span_is(query.read_watch.prefix, "a"));
    shared_pages_on_result(&pages, &(struct message_watch_read){.ticket = query.read_watch.ticket},
                           0);
    CHECK(serve(2, 0).ticket == 1 && serve(2, 0).ticket == 2 && pages.by_query.count == 1);
    shared_pages_close(&pages);
}

TEST(a_lost_query_is_repeated_and_an_error_is_not_kept)
{
    struct message lost, again;
    add(1, "a", 1);
    CHECK(shared_pages_next_query(&pages, 1, 0, &lost));
    shared_pages_expire(&pages, SHARED_PAGES_STORAGE_MS);
    CHECK(shared_pages_next_query(&pages, 1, SHARED_PAGES_STORAGE_MS, &again));
    struct message_watch_read result = {.ticket = lost.read_watch.ticket, .error = SPAN_TEXT("E")};
    shared_pages_on_result(&pages, &result, 0);
    CHECK(serve(1, 0).ticket == 0);
    result.ticket = again.read_watch.ticket;
    shared_pages_on_result(&pages, &result, 0);
    CHECK(span_is(serve(1, 0).error, "E"));
    add(2, "a", 1);
    CHECK(answer(1, 0, 10) == 1 && serve(1, 0).error.size == 0);
    shared_pages_close(&pages);
}

TEST_MAIN()
