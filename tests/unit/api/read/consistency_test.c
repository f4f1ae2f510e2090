/* consistency_test.c - what each verb waits for before it reads, and which replies are stale. */
#include "tests/kit/api_kit.h"

struct wishes {
    const char *consistency;
    uint64_t max_lag_ms, min_id;
};

enum verb {
    GET_ID,
    GET_KEY,
    LIST,
    SCAN,
    ESTIMATE,
    SCAN_AT,
    HISTORY,
    HEAD,
    SEARCH,
    CONSUMERS,
    PAGE
};

#define READ(TYPE, name, ...)                             \
    (struct message)                                      \
    {                                                     \
        .type = MESSAGE_##TYPE, .name = {                 \
            .consistency = SPAN_TEXT(wishes.consistency), \
            .max_lag_ms = wishes.max_lag_ms,              \
            __VA_ARGS__                                   \
        }                                                 \
    }

static void send_message(struct message message)
{
    if (message.type == MESSAGE_HEAD)
        reads_head(api, &client, &message);
    else if (consumers_has(message.type))
        consumers_request(api, &client, &message);
    else
        reads_request(api, &client, &message);
    end_turn();
}

static void send_read(enum verb verb, struct wishes wishes)
{
    const struct span key = SPAN_TEXT("k");
    const struct message messages[] = {
        [GET_ID] = READ(GET, get, .min_id = wishes.min_id, .id = 1),
        [GET_KEY] = READ(GET, get, .min_id = wishes.min_id, .key = key),
        [LIST] = READ(LIST, list, .min_id = wishes.min_id),
        [SCAN] = READ(SCAN, scan, .min_id = wishes.min_id),
        [ESTIMATE] = READ(ESTIMATE, estimate, .min_id = wishes.min_id),
        [SCAN_AT] = READ(SCAN_AT, scan_at, .min_id = wishes.min_id),
        [HISTORY] = READ(KEY_HISTORY, key_history, .min_id = wishes.min_id, .key = key),
        [HEAD] = READ(HEAD, head, .min_id = wishes.min_id),
        [SEARCH] = READ(HEAD, head, .min_id = wishes.min_id, .key = key),
        [CONSUMERS] = READ(CONSUMERS, consumers, .name = key),
        [PAGE] = READ(CONSUMER_PAGE, consumer_page, .limit = 1)};
    send_message(messages[verb]);
}

/* Returns how many reads have begun since the last call. Storage must be told what the api has
 * applied, because the thread that reads can be behind it. */
static uint32_t count_begun(void)
{
    uint32_t count = 0;
#define COUNT(TYPE, name)                                                       \
    for (uint32_t sent = count_sent(MESSAGE_##TYPE); sent > 0; sent--, count++) \
    CHECK_NUMBER(net.sent[MESSAGE_##TYPE].name.applied_index, api->state.applied_index)
    COUNT(READ, read);
    COUNT(SCAN_KEYS, scan_keys);
    COUNT(WEIGH, weigh);
    COUNT(READ_PAST, read_past);
    COUNT(READ_WATCH, read_watch);
    COUNT(READ_CONSUMER_PAGE, read_consumer_page);
    for (; net.replies_taken < net.reply_count; count++)
        CHECK_STRING(next_reply(), "head_is");
    return count;
}

static void apply_entry(void)
{
    api->state.applied_index++;
    api->state.last_id++;
    end_turn();
}

static const struct wishes linearizable = {"linearizable", 0, 0}, bounded = {"bounded", 100, 0};

TEST(every_verb_waits_until_a_read_index_from_after_its_arrival_is_applied)
{
    for (enum verb verb = GET_ID; verb <= PAGE; verb++) {
        open_api();
        send_read(verb, linearizable);
        send_read(verb, linearizable); /* the first request for an index has left already */
        pass_ms(200);                  /* and is repeated */
        confirm_index(KIT_INDEX, "");
        CHECK_NUMBER(count_begun(), 1);
        confirm_index(0, "E_NO_LEADER");
        pass_ms(10);
        confirm_index(KIT_INDEX + 1, "");
        CHECK_NUMBER(count_begun(), 0);
        apply_entry();
        CHECK_NUMBER(count_begun(), 1);
    }
}

TEST(every_verb_keeps_its_bound)
{
    for (enum verb verb = GET_ID; verb <= PAGE; verb++) {
        open_api();
        send_read(verb, bounded);
        pass_ms(60);
        CHECK_NUMBER(count_begun(), 0);
        confirm_index(KIT_INDEX, "");
        pass_ms(40);
        send_read(verb, bounded);
        CHECK_NUMBER(count_begun(), 2);
        pass_ms(1);
        send_read(verb, bounded);
        CHECK_NUMBER(count_begun(), 0);
        pass_ms(3000);
        CHECK_STRING(next_reply(), "E_NO_QUORUM");
    }
}

TEST(every_verb_waits_for_its_min_id_with_or_without_a_read_index)
{
    for (enum verb verb = GET_ID; verb <= SEARCH; verb++) {
        open_api();
        send_read(verb, (struct wishes){"local", .min_id = KIT_ID + 1});
        send_read(verb, (struct wishes){"linearizable", .min_id = KIT_ID + 1});
        CHECK_NUMBER(count_begun(), 0);
        apply_entry();
        CHECK_NUMBER(count_begun(), 1);
    }
}

TEST(a_read_of_the_past_waits_for_its_point)
{
    const struct message reads[] = {
        {MESSAGE_SCAN_AT, .scan_at.id = KIT_ID + 1},
        {MESSAGE_LIST, .list.since = KIT_ID + 1},
        {MESSAGE_KEY_HISTORY, .key_history = {.key = SPAN_TEXT("k"), .before = KIT_ID + 2}}};
    for (size_t i = 0; i < COUNT_OF(reads); i++) {
        open_api();
        send_message(reads[i]);
        CHECK_NUMBER(count_begun(), 0);
        apply_entry();
        CHECK_NUMBER(count_begun(), 1);
    }
}

static bool is_page_stale(void)
{
    const struct message_page page = {.at_end = true,
                                      .next_hash = SPAN(api->state.hash, HASH_SIZE)};
    CHECK_NUMBER(count_begun(), 1);
    uint64_t ticket = net.sent[MESSAGE_READ].read.ticket;
    reads_on_page(api, pending_reads_find_query(&api->pending_reads, ticket), &page);
    CHECK_STRING(next_reply(), "list_is");
    return net.reply.message.list_is.stale;
}

TEST(a_read_up_to_a_time_that_is_not_reached_needs_a_read_index_or_is_stale)
{
    const struct message reads[] = {{MESSAGE_LIST, .list.at_time = KIT_TS + 1},
                                    {MESSAGE_LIST, .list.until_time = KIT_TS + 1},
                                    {MESSAGE_LIST, .list.since_time = KIT_TS + 1},
                                    {MESSAGE_ESTIMATE, .estimate.until_time = KIT_TS + 1},
                                    {MESSAGE_SCAN_AT, .scan_at.time = KIT_TS + 1}};
    for (size_t i = 0; i < COUNT_OF(reads); i++) {
        open_api();
        send_message(reads[i]);
        confirm_index(KIT_INDEX + 1, "");
        CHECK_NUMBER(count_begun(), 0);
        apply_entry();
        CHECK_NUMBER(count_begun(), 1);
    }
    api->state.leader = 0;
    for (size_t i = 0; i < 2; i++) {
        send_message(reads[i]);
        CHECK(is_page_stale());
    }
    send_message(reads[4]);
    CHECK_NUMBER(count_begun(), 0);
}

TEST(only_a_bounded_read_that_allows_it_is_served_stale)
{
    const struct span bound = SPAN_TEXT("bounded");
    const struct message waived = {
        MESSAGE_LIST, .list = {.consistency = bound, .max_lag_ms = 1, .allow_stale = true}};
    open_api();
    api->state.is_stale = true;
    send_message(waived);
    CHECK_NUMBER(count_begun(), 0);
    api->state.serves_stale = true;
    send_read(LIST, bounded);
    send_message((struct message){
        MESSAGE_LIST, .list = {.consistency = SPAN_TEXT("linearizable"), .allow_stale = true}});
    CHECK_NUMBER(count_begun(), 0);
    send_message(waived);
    CHECK(is_page_stale());
}

TEST(a_list_from_now_starts_at_the_head_after_its_read_index)
{
    open_api();
    send_message((struct message){MESSAGE_LIST,
                                  .list = {.consistency = SPAN_TEXT("linearizable"), .now = true}});
    confirm_index(KIT_INDEX + 1, "");
    apply_entry();
    CHECK_NUMBER(net.sent[MESSAGE_READ].read.since, KIT_ID + 1);
}

/* Returns true if storage was not asked. */
static bool is_from_memory(enum message_type verb, struct cursor cursor)
{
    char text[CURSOR_TEXT_MAX];
    const struct span start = SPAN(text, cursor_print(&cursor, text));
    send_message(verb == MESSAGE_LIST ? (struct message){verb, .list = {.cursor = start,
                                                                        .block_ms = 1,
                                                                        .ignores_start = true}}
                                      : (struct message){verb, .watch_keys.cursor = start});
    return count_sent(MESSAGE_READ) + count_sent(MESSAGE_READ_WATCH) == 0;
}

TEST(a_cursor_with_another_hash_is_left_to_storage)
{
    const enum message_type verbs[] = {MESSAGE_LIST, MESSAGE_WATCH_KEYS};
    for (size_t i = 0; i < COUNT_OF(verbs); i++) {
        open_api();
        CHECK(is_from_memory(verbs[i], (struct cursor){.history = 1, .id = KIT_ID, .hash = {1}}));
        CHECK(!is_from_memory(verbs[i], (struct cursor){.history = 1, .id = KIT_ID, .hash = {2}}));
    }
}

/* A node that has not learned of a restore would reset the watch to a discarded state. */
TEST(a_watch_of_another_history_is_reset_only_after_a_read_index)
{
    open_api();
    CHECK(is_from_memory(MESSAGE_WATCH_KEYS, (struct cursor){.history = 2, .id = KIT_ID}));
    CHECK_NUMBER(count_begun(), 0);
    confirm_index(KIT_INDEX, "");
    CHECK(count_begun() == 1 && net.sent[MESSAGE_READ_WATCH].read_watch.is_confirmed);
}

TEST(a_watch_is_told_of_each_reason_to_doubt_the_node)
{
    for (int reason = 0; reason <= 3; reason++) {
        open_api();
        api->state.is_stale = reason == 1;
        api->state.leader = reason != 2;
        api->state.behind_ms = REQUEST_BEHIND_MS + (reason == 3);
        CHECK(is_from_memory(MESSAGE_WATCH_KEYS, (struct cursor){.history = 1, .id = KIT_ID}));
        CHECK_STRING(next_reply(), "watch_page");
        CHECK(net.reply.message.watch_page.stale == (reason != 0));
    }
}

TEST_MAIN_FIXTURE(NULL, close_api)
