/* pushes_test.c - each pushed page starts where the last one ended, and needs credit and room. */
#include "tests/kit/api_kit.h"

enum { REQUEST = 7, PAGE_CREDIT = 16 << 10, PAUSE_MS = 1000, PLENTY = 1 << 30 };

static const struct message_list_is *const page = &net.reply.message.list_is;

static void on_request(void *owner, const struct frontend_route *route,
                       const struct message *message)
{
    reads_request(owner, route, message);
}

static void send_list(struct message_list list)
{
    static const struct frontend_handlers handlers = {.request = on_request};
    api->frontend.handlers = &handlers;
    reads_request(api, &client,
                  &(struct message){.type = MESSAGE_LIST, .request = REQUEST, .list = list});
    end_turn();
}

static void send_credit(uint64_t bytes, bool cancel)
{
    pushes_on_credit(
        api, &client,
        &(struct message){.type = MESSAGE_CREDIT,
                          .credit = {.list = REQUEST, .bytes = bytes, .cancel = cancel}});
    end_turn();
}

/* Storage must have been asked for the changes after `since`. It finds no match in the next two. */
static void read_page(uint64_t since)
{
    const struct message_read *read = &net.sent[MESSAGE_READ].read;
    const struct span hash = SPAN(api->state.hash, HASH_SIZE);
    CHECK_NUMBER(count_sent(MESSAGE_READ), 1);
    CHECK_NUMBER(read->since, since);
    reads_on_page(api, pending_reads_find_query(&api->pending_reads, read->ticket),
                  &(struct message_page){.scanned_to = since + 2,
                                         .next_id = since + 2,
                                         .next_hash = hash,
                                         .prev_hash = hash,
                                         .last_id = KIT_ID});
    end_turn();
}

static void push_page(uint64_t since)
{
    read_page(since);
    CHECK_STRING(next_reply(), "list_is");
    CHECK(page->more && page->since == since && page->sent == (since / 2 + 1) * PAGE_CREDIT);
}

static void begin_push(uint64_t credit)
{
    open_api();
    send_list((struct message_list){.credit = credit});
}

static void check_waits(void)
{
    CHECK_STRING(next_reply(), "");
    CHECK(count_sent(MESSAGE_READ) == 0 && api->pending_reads.count == 1);
}

/* The client must not take the last page for the end of the log, or for progress. */
static void check_ends_at(uint64_t id)
{
    CHECK_STRING(next_reply(), "list_is");
    CHECK(!page->more && !page->at_end && page->scanned_to == id);
    CHECK(count_sent(MESSAGE_READ) == 0 && api->pending_reads.count == 0);
}

TEST(an_empty_page_uses_credit_and_a_late_credit_takes_none_back)
{
    begin_push(PAGE_CREDIT);
    push_page(0);
    check_waits();
    send_credit(3 * PAGE_CREDIT, false);
    send_credit(1, false);
    push_page(2);
    push_page(4);
    pass_ms(PAUSE_MS - 1);
    check_waits();
    pass_ms(1);
    check_ends_at(6);
    CHECK(page->since == 6 && page->sent > 3 * PAGE_CREDIT);
}

TEST(a_distant_client_has_three_round_trips_more_for_its_credit)
{
    open_api();
    net.round_trip_ms = 100;
    send_list((struct message_list){.credit = 1});
    push_page(0);
    pass_ms(PAUSE_MS + 299);
    check_waits();
    pass_ms(1);
    check_ends_at(2);
}

TEST(a_push_waits_until_its_connection_has_drained)
{
    begin_push(PLENTY);
    net.unsent_bytes = 1 << 20;
    push_page(0);
    check_waits();
    CHECK(net.awaits_drain);
    net.unsent_bytes = 0;
    pushes_on_drained(api, &client);
    end_turn();
    push_page(2);
}

static void interrupt(int reason)
{
    api->state.is_stale = reason == 0;
    net.held_bytes = reason == 1 ? FRONTEND_SHARE_FROM_BYTES : 0;
    send_credit(PLENTY, reason == 2);
    send_credit(PLENTY, false);
}

TEST(a_stale_node_a_full_memory_and_a_cancel_end_a_push_in_each_state)
{
    for (int reason = 0; reason <= 2; reason++) {
        begin_push(1);
        push_page(0);
        interrupt(reason); /* while it is paused */
        check_ends_at(2);
        begin_push(1);
        interrupt(reason); /* while storage reads */
        read_page(0);
        check_ends_at(2);
    }
}

TEST(a_page_that_was_not_sent_is_the_last)
{
    begin_push(PLENTY);
    net.offer_err = ERR_LIMIT;
    read_page(0);
    CHECK_STRING(next_reply(), "E_BUSY");
    CHECK(count_sent(MESSAGE_READ) == 0 && api->pending_reads.count == 0);
}

TEST(a_refused_page_leaves_nothing_to_the_next_request)
{
    begin_push(PLENTY);
    push_page(0);
    net.unsent_bytes = 1 << 20;
    push_page(2);
    net.unsent_bytes = 0;
    api->state.history++;
    send_credit(PLENTY, false);
    CHECK_STRING(next_reply(), "E_HISTORY");
    send_list((struct message_list){0});
    read_page(0);
    check_ends_at(2);
    CHECK_NUMBER(page->sent, 0);
}

TEST(only_a_list_that_reads_forwards_is_pushed)
{
    char text[CURSOR_TEXT_MAX];
    const struct span cursor = SPAN(text, cursor_print(&(struct cursor){.history = 1}, text));
    const struct texts tags = {.at = {SPAN_TEXT("a")}, .count = 1};
    struct message_list lists[] = {{.before = cursor},
                                   {.last = true},
                                   {.reverse = true},
                                   {.at_time = 1},
                                   {.now = true},
                                   {.block_ms = 1},
                                   {.current = true, .latest = true, .until = 1, .tags = tags}};
    for (size_t i = 0; i < COUNT_OF(lists); i++) {
        open_api();
        lists[i].credit = PLENTY;
        send_list(lists[i]);
        CHECK(count_sent(MESSAGE_READ) == 1 && !net.sent[MESSAGE_READ].read.is_pushed);
    }
}

TEST_MAIN_FIXTURE(NULL, close_api)
