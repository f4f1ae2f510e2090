/* watch_test.c - which pushed pages a watch accepts. The test pushes them; its node is mute. */
#include "client/c/watch/watch.h"

#include "common/text.h"
#include "tests/kit/client_kit.h"

static struct stage *stage;
static struct ca_watch *watch;

/* Returns the id of the next event, which must be a synced one, or 0 if there is none. */
static uint64_t next_synced(void)
{
    const struct ca_watch_event *event;
    if (ca_watch_next(watch, 0, &event) == CA_AGAIN)
        return 0;
    CHECK(event != NULL && event->kind == CA_WATCH_SYNCED);
    return event->id;
}

/* The cursor of the page is its id as a letter. `since` is 0 in the first reply to a request. */
static bool push(uint64_t since, uint64_t id)
{
    const char cursor = (char)('a' + id);
    const struct message_watch_page page = {.changes = SPAN("\x90", 1),
                                            .synced = true,
                                            .more = true,
                                            .since = since,
                                            .id = id,
                                            .cursor = SPAN(&cursor, 1)};
    return watch->request->push(stage->ca, watch->request, &page);
}

static int set_up(void **unused)
{
    stage = stage_open(1, 60000);
    atomic_store(&stage->nodes[0].mute, true);
    CHECK(ca_watch_open(stage->ca, NULL, &watch) == CA_OK && next_synced() == 0);
    return 0;
}

static int tear_down(void **unused)
{
    ca_watch_close(watch);
    stage_close(stage);
    return 0;
}

TEST(a_page_after_a_lost_one_and_a_duplicate_are_discarded)
{
    CHECK(push(0, 2) && push(2, 4) && next_synced() == 4);
    CHECK(!push(5, 6) && !push(2, 4) && !push(0, 2) && next_synced() == 0);
    CHECK(push(4, 5) && next_synced() == 5);
}

TEST(a_retry_resumes_after_the_last_page)
{
    CHECK(push(0, 2) && push(2, 4));
    CHECK(span_is(watch->request->message.watch_keys.cursor, "e"));
}

TEST(later_reads_wait_for_what_a_watch_has_seen)
{
    CHECK(push(0, 7) && stage->ca->seen == 7);
}

TEST_MAIN_FIXTURE(set_up, tear_down)
