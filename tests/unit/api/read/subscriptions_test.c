/* subscriptions_test.c - how a tag of the live stream learns of its newest change. A wrong id would
 * hide a gap from its followers. */
#include "tests/kit/api_kit.h"

static const char topics[][3] = {"ta", "tb", "tc"};

static void subscribe(uint32_t tag)
{
    subscriptions_on_topic(api, SPAN(topics[tag], 3), true, NULL);
}

/* Returns 0 while the id is not known. */
static uint64_t head_of(uint32_t tag)
{
    struct message progress;
    bool is_known =
        feed_first_progress(&api->feed, SPAN(topics[tag], 3), &api->state, 0, &progress);
    return is_known ? progress.progress.prev : 0;
}

static uint64_t last_ticket(void)
{
    return net.sent[MESSAGE_TAG_HEADS].tag_heads.ticket;
}

static void answer(uint64_t ticket, uint32_t count, uint64_t first_id)
{
    uint8_t ids[COUNT_OF(topics) * 8];
    for (size_t i = 0; i < count; i++)
        save_u64(ids + i * 8, first_id + i);
    const struct message reply = {
        MESSAGE_TAG_HEADS_ARE, .tag_heads_are = {.ticket = ticket, .ids = SPAN(ids, count * 8u)}};
    CHECK(subscriptions_on_tag_heads(api, 0, &reply) == ERR_NONE);
}

/* Storage has been asked for the first tag, and the others wait. */
static int set_up(void **unused)
{
    open_api();
    subscriptions_open(api);
    subscriptions_resume(api);
    for (uint32_t tag = 0; tag < COUNT_OF(topics); tag++)
        subscribe(tag);
    return count_sent(MESSAGE_TAG_HEADS) != 1;
}

static int tear_down(void **unused)
{
    subscriptions_close(api);
    return close_api(NULL);
}

TEST(each_tag_gets_its_own_id_from_its_own_request)
{
    uint64_t first = last_ticket();
    answer(first, 1, 7);
    CHECK(head_of(0) == 7 && head_of(1) == 0 && count_sent(MESSAGE_TAG_HEADS) == 1);
    answer(first, 1, 7);
    CHECK_NUMBER(head_of(1), 0);
    answer(last_ticket(), 2, 3);
    CHECK(head_of(0) == 7 && head_of(1) == 3 && head_of(2) == 4);
    CHECK_NUMBER(count_sent(MESSAGE_TAG_HEADS), 0);
}

TEST(a_reply_does_not_lower_an_id_that_has_become_known_meanwhile)
{
    feed_set_tag_head(&api->feed, SPAN_TEXT("a"), 9, &api->state, 0);
    answer(last_ticket(), 1, 7);
    CHECK_NUMBER(head_of(0), 9);
}

TEST(a_request_is_repeated_after_a_second_and_after_storage_was_lost)
{
    uint64_t first = last_ticket();
    for (uint32_t count = 0; count <= 1; count++) {
        api->base.loop.now_ms += 1000;
        subscriptions_publish_progress(api);
        CHECK_NUMBER(count_sent(MESSAGE_TAG_HEADS), count);
    }
    subscriptions_on_storage_lost(api);
    answer(last_ticket(), 3, 1);
    answer(first, 1, 1);
    CHECK(head_of(0) == 0 && count_sent(MESSAGE_TAG_HEADS) == 1);
    answer(last_ticket(), 3, 5);
    CHECK(head_of(0) == 5 && head_of(1) == 6 && head_of(2) == 7);
}

TEST_MAIN_FIXTURE(set_up, tear_down)
