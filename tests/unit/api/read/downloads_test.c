/* downloads_test.c - when a read may ask storage, and which result a watch gets. */
#include "api/read/read.h"

#include "tests/kit/test.h"

static struct api *api;

static int set_up(void **unused)
{
    api = bytes_zeroed(1, sizeof *api);
    return 0;
}

static int tear_down(void **unused)
{
    pending_reads_close(&api->pending_reads);
    downloads_close(api);
    bytes_close(&api->texts.bytes);
    bytes_free(api);
    return 0;
}

/* Its client has disconnected. */
static struct pending_read *add_read(enum message_type verb)
{
    const struct read_query query = {.read.bytes = REQUEST_BYTES_MAX,
                                     .keys.bytes = REQUEST_BYTES_MAX};
    struct pending_read *pending;
    CHECK(pending_reads_add(&api->pending_reads, &(struct frontend_route){0}, 1, verb, &query,
                            &pending) == ERR_NONE);
    pending_reads_set_state(&api->pending_reads, pending, PENDING_READ_STORAGE);
    return pending;
}

/* Returns the size that the query for storage allows. */
static uint64_t add_watch(void)
{
    struct message query;
    downloads_add(api, &(struct frontend_route){0},
                  &(struct message_read_watch){.ticket = add_read(MESSAGE_WATCH_KEYS)->ticket,
                                               .bytes = REQUEST_BYTES_MAX});
    if (!shared_pages_next_query(&api->downloads.pages, api->downloads.version, 0, &query))
        return 0;
    shared_pages_on_result(&api->downloads.pages,
                           &(struct message_watch_read){.ticket = query.read_watch.ticket}, 0);
    return query.read_watch.bytes;
}

static void no_reply(struct api *unused, const struct message_watch_read *result)
{
    CHECK(false);
}

TEST(large_pages_take_turns_in_storage_and_a_get_passes_them)
{
    struct pending_read *first = add_read(MESSAGE_SCAN);
    uint32_t running = 1;
    CHECK(downloads_begin_query(api, first));
    while (running < 100 && downloads_begin_query(api, add_read(MESSAGE_LIST)))
        running++;
    CHECK(running == 16 && downloads_begin_query(api, add_read(MESSAGE_GET)));
    CHECK(downloads_next_query(api) == NULL && api->pending_reads.count == 18);
    pending_reads_remove(&api->pending_reads, first);
    CHECK(!downloads_begin_query(api, add_read(MESSAGE_SCAN_AT))); /* an earlier one waits */
    CHECK(downloads_next_query(api) == NULL && api->pending_reads.count == 16);
    CHECK(downloads_begin_query(api, add_read(MESSAGE_KEY_HISTORY)));
}

TEST(pages_are_short_while_slow_clients_hold_much_memory)
{
    struct pending_read *scan = add_read(MESSAGE_SCAN);
    CHECK(add_watch() == REQUEST_BYTES_MAX);
    api->frontend.payloads.bytes = FRONTEND_HELD_BYTES_MAX;
    uint64_t bytes = add_watch();
    CHECK(bytes > 0 && bytes < FRONTEND_SHORT_REPLY_BYTES);
    CHECK(downloads_begin_query(api, scan) && scan->query.keys.bytes == bytes);
}

TEST(a_page_is_read_again_only_after_the_log_has_changed)
{
    CHECK(add_watch() > 0);
    downloads_serve(api, no_reply);
    CHECK(api->pending_reads.count == 0 && add_watch() == 0);
    uint64_t *facts[] = {&api->state.last_id, &api->state.first_id, &api->state.history};
    for (size_t i = 0; i < COUNT_OF(facts); i++) {
        downloads_serve(api, no_reply);
        ++*facts[i];
        CHECK(add_watch() > 0);
    }
}

static struct transfer_sample lose_packets(void *owner, struct transfer_id id)
{
    return (struct transfer_sample){1, true, true, 100, 50};
}

/* Fills all turns of the nearby clients that read the whole log. */
static void congest_the_log(void)
{
    const struct transfer_sample first = {.has_counts = true};
    for (uint64_t conn = 1; conn <= TRANSFERS_LIMIT_FIRST; conn++)
        transfers_start(&api->downloads.transfers, (struct transfer_id){.conn = conn}, 0, &first,
                        0);
    transfers_tick(&api->downloads.transfers, 0, lose_packets, NULL, NULL);
}

static const uint8_t large_rows[2 * SHARED_PAGES_SMALL_BYTES];

static bool waits_for_network(struct pending_read *pending)
{
    uint64_t ticket = pending->ticket;
    downloads_finish_read(api, pending, sizeof large_rows,
                          &(struct message){.type = MESSAGE_LIST_IS});
    return pending_reads_find_query(&api->pending_reads, ticket) != NULL;
}

TEST(a_read_waits_only_for_clients_that_read_the_same_data)
{
    struct pending_read *by_id = add_read(MESSAGE_GET), *by_tags = add_read(MESSAGE_LIST);
    by_id->query.read.exact = true;
    by_tags->query.read.all_tags = (struct texts){.count = 1, .at = {SPAN_TEXT("other")}};
    congest_the_log();
    CHECK(waits_for_network(add_read(MESSAGE_LIST)));
    CHECK(!waits_for_network(by_id));
    CHECK(!waits_for_network(by_tags));
}

/* The client would get that slice as its page, and miss the changes of the earlier ones. */
TEST(a_slice_that_arrives_after_its_deadline_is_ignored_on_a_congested_link)
{
    struct pending_read *list = add_read(MESSAGE_LIST);
    uint64_t ticket = list->ticket;
    CHECK(pending_reads_begin_slices(&api->pending_reads, list));
    page_slices_add(
        list->slices, &list->query.read,
        &(struct message_page){.count = 1, .rows = SPAN(large_rows, sizeof large_rows)});
    congest_the_log();
    reads_expire(api);
    CHECK(pending_reads_find_query(&api->pending_reads, ticket) == NULL);
}

TEST_MAIN_FIXTURE(set_up, tear_down)
