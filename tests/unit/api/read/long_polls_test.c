/* long_polls_test.c - a poll misses no change, and a beat promises only what a page would. */
#include "tests/kit/api_kit.h"

enum { BEAT_MS = 1000, LAG_MS = 5000 };

static struct pending_read *find_query(void)
{
    CHECK_NUMBER(count_sent(MESSAGE_READ), 1);
    return pending_reads_find_query(&api->pending_reads, net.sent[MESSAGE_READ].read.ticket);
}

static void send_empty_page(uint64_t last_id)
{
    reads_on_page(
        api, find_query(),
        &(struct message_page){.at_end = true, .scanned_to = last_id, .last_id = last_id});
}

/* Begins a tenant's poll for the tag "a", which waits for the first reply of storage. */
static void begin_poll(void)
{
    const struct message_list list = {.since = KIT_ID - 5,
                                      .tags = {.at = {SPAN_TEXT("a")}, .count = 1},
                                      .block_ms = BEAT_MS,
                                      .beat_ms = BEAT_MS,
                                      .consistency = SPAN_TEXT("bounded"),
                                      .max_lag_ms = LAG_MS};
    struct read_query query;
    open_api();
    CHECK(request_list(&api->state, &list, &query).err == ERR_NONE);
    query.beat_ms = long_polls_beat_ms(api, &client, &list, true);
    reads_begin(api, &client, 1, MESSAGE_LIST, &query);
    end_turn();
    confirm_index(KIT_INDEX, "");
}

/* The poll learns of the change at the end of the turn. */
static void apply_change(const char *tag)
{
    SCOPED(bytes) body = {0}, links = {0};
    uint64_t id = ++api->state.last_id;
    change_body_begin(&body, 1);
    change_body_add(&body, &(struct change){.tags = {.at = {SPAN_TEXT(tag)}, .count = 1}});
    effect_link_append(&links, api->state.hash, &(uint64_t){0}, 1, (struct span){0});
    reads_on_effect(api, &(struct effect){.change_count = 1,
                                          .first_id = id,
                                          .last_id = id,
                                          .links = bytes_span(&links),
                                          .body = bytes_span(&body)});
}

/* Returns the position of the next beat, or 0 if the poll has ended instead. */
static uint64_t next_beat(void)
{
    pass_ms(BEAT_MS);
    if (net.sent_count[MESSAGE_READ] > 0)
        send_empty_page(api->state.last_id);
    bool is_beat = strcmp(next_reply(), "working") == 0;
    CHECK(api->pending_reads.count == is_beat);
    return is_beat ? net.reply.message.working.scanned_to : 0;
}

TEST(a_match_that_is_applied_while_storage_reads_is_not_missed)
{
    begin_poll();
    apply_change("a");
    send_empty_page(KIT_ID);
    CHECK(find_query() != NULL && net.sent[MESSAGE_READ].read.since == KIT_ID);

    begin_poll();
    api->state.last_id++; /* as after a snapshot, which has no effects */
    send_empty_page(KIT_ID);
    CHECK(find_query() != NULL);
}

TEST(a_beat_passes_the_changes_of_others_but_never_a_match)
{
    begin_poll();
    send_empty_page(KIT_ID);
    CHECK_NUMBER(next_beat(), KIT_ID);
    apply_change("b");
    CHECK_NUMBER(next_beat(), KIT_ID + 1);
    apply_change("a");
    apply_change("b");
    pass_ms(BEAT_MS); /* timers run before the end of the turn */
    CHECK_STRING(next_reply(), "");
    CHECK(find_query() != NULL && net.sent[MESSAGE_READ].read.since <= KIT_ID + 1);
}

TEST(a_poll_is_kept_only_while_the_next_one_would_be_accepted)
{
    for (int reason = 0; reason <= 6; reason++) {
        begin_poll();
        send_empty_page(KIT_ID);
        CHECK_NUMBER(next_beat(), KIT_ID);
        api->admin.stopping = reason == 1;
        api->state.removed = reason == 2;
        api->state.synced = reason != 3;
        api->state.history += reason == 4;
        api->state.log_history = reason == 5 ? 2 : 0;
        api->barrier.known_index += reason == 6;
        CHECK_NUMBER(next_beat(), reason == 0 ? KIT_ID : 0);
    }
}

TEST(beats_need_a_recent_read_index_which_the_node_renews)
{
    uint32_t beats = 0;
    begin_poll();
    send_empty_page(KIT_ID);
    while (beats < 2 * LAG_MS / BEAT_MS) {
        beats++;
        CHECK_NUMBER(next_beat(), KIT_ID);
        confirm_index(KIT_INDEX, "");
    }
    for (beats = 0; next_beat() > 0; beats++)
        CHECK(beats < LAG_MS / BEAT_MS);
}

/* Storage may have lost changes, and apply them again. */
TEST(a_restart_of_storage_ends_the_polls)
{
    begin_poll();
    send_empty_page(KIT_ID);
    apply_change("b");
    reads_on_storage_lost(api);
    CHECK_STRING(next_reply(), "E_NOT_READY");
    CHECK_NUMBER(api->pending_reads.seen_id, 0);
}

TEST_MAIN_FIXTURE(NULL, close_api)
