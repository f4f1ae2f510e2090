#include "gateway/cluster/change_ring.h"

#include "tests/kit/test.h"

#include <stdio.h>

#define LOG_A "ca1.00000000000000000000000000000001.0000000000000001."
#define LOG_B "ca1.00000000000000000000000000000001.0000000000000002."

static struct ring ring;
static struct texts any, none;
static int woken;
static uint64_t taken[64], taken_count;

static void wake(void *owner)
{
    woken++;
}

static bool take(void *owner, const struct ring_item *item)
{
    taken[taken_count++ % COUNT_OF(taken)] = item->id;
    return taken_count < *(const uint64_t *)owner;
}

static enum ring_state read_some(struct ring_consumer *consumer, uint64_t max)
{
    taken_count = 0;
    return ring_read(&ring, consumer, take, &max);
}

static struct ring_position at(const char *log, uint64_t id)
{
    struct ring_position position = {.id = id};
    snprintf(position.cursor, sizeof position.cursor, "%s%llu.", log, (unsigned long long)id);
    return position;
}

static void add(uint64_t id, const char *tag, size_t size)
{
    struct ring_position position = at(LOG_A, id);
    struct ring_item item = {.id = id, .tags = {.at = {SPAN_TEXT(tag)}, .count = 1}};
    uint8_t *json = bytes_zeroed(1, size);
    memcpy(item.cursor, position.cursor, sizeof item.cursor);
    item.json = SPAN(json, size);
    ring_add(&ring, &item);
    bytes_free(json);
}

static struct ring_consumer consumer_at(uint64_t id)
{
    return (struct ring_consumer){
        .position = at(LOG_A, id), .filter = {&any, &none, &none}, .wake = wake};
}

static int set_up(void **state)
{
    struct ring_position base = at(LOG_A, 10);
    ring = (struct ring){0};
    any = (struct texts){0};
    woken = 0;
    ring_open(&ring);
    ring_begin(&ring, &base, 0);
    return 0;
}

static int tear_down(void **state)
{
    ring_close(&ring);
    return 0;
}

TEST(a_consumer_reads_on_from_its_position)
{
    struct ring_consumer consumer = consumer_at(11);
    for (uint64_t id = 11; id <= 14; id++)
        add(id, "a", 10);
    CHECK(read_some(&consumer, 2) == RING_READ && taken_count == 2 && taken[0] == 12);
    CHECK(read_some(&consumer, 9) == RING_READ && taken_count == 1 && taken[0] == 14);
    CHECK(read_some(&consumer, 9) == RING_AT_END);
}

TEST(only_what_matches_wakes_a_consumer)
{
    struct ring_consumer consumer = consumer_at(10);
    any = (struct texts){.at = {SPAN_TEXT("b")}, .count = 1};
    ring_join(&ring, &consumer);
    CHECK(ring_wait(&ring, &consumer, UINT64_MAX));
    add(11, "a", 10);
    CHECK(woken == 0 && consumer.position.id == 10); /* it was not even touched */
    add(12, "b", 10);
    CHECK(woken == 1 && consumer.position.id == 11); /* it need not look at that one again */
    CHECK(read_some(&consumer, 9) == RING_READ && taken[0] == 12);
    ring_leave(&ring, &consumer);
}

TEST(a_consumer_by_tag_has_reached_the_head_however_its_wait_ends)
{
    struct ring_consumer consumer = consumer_at(10);
    struct ring_position hidden = at(LOG_A, 40), restored = at(LOG_B, 90);
    any = (struct texts){.at = {SPAN_TEXT("b/*")}, .count = 1};
    ring_join(&ring, &consumer);
    CHECK(ring_wait(&ring, &consumer, 100));
    for (uint64_t id = 11; id <= 30; id++) /* more than the ring keeps */
        add(id, "a", 1 << 20);
    ring_advance(&ring, &hidden);
    ring_tick(&ring, 99);
    CHECK(woken == 0);
    ring_tick(&ring, 100);
    CHECK(woken == 1 && strcmp(consumer.position.cursor, hidden.cursor) == 0);
    CHECK(read_some(&consumer, 9) == RING_AT_END && ring_wait(&ring, &consumer, 200));
    add(41, "a", 10);
    ring_begin(&ring, &restored, 0);
    CHECK(woken == 2 && strcmp(consumer.position.cursor, at(LOG_A, 41).cursor) == 0);
    CHECK(read_some(&consumer, 9) == RING_BEHIND && ring_pause(&ring, &consumer, 0));
    ring_tick(&ring, RING_PAUSE_MS);
    CHECK(woken == 3 && consumer.position.id == 41); /* a pause skips nothing */
    consumer.position = restored;
    CHECK(ring_wait(&ring, &consumer, 300));
    ring_end(&ring, NULL);
    CHECK(woken == 4 && ring.tag_waiters.table.count == 0);
    ring_leave(&ring, &consumer);
}

/* Returns the two terms that the digits of `number` select, where 0 is none. */
static struct texts terms_of(unsigned number)
{
    static const char *const terms[] = {NULL, "a", "a/", "a/*", "a/b"};
    struct texts texts = {0};
    for (; number > 0; number /= COUNT_OF(terms))
        if (number % COUNT_OF(terms) > 0)
            texts.at[texts.count++] = SPAN_TEXT(terms[number % COUNT_OF(terms)]);
    return texts;
}

TEST(the_index_wakes_exactly_the_consumers_whose_filter_matches)
{
    enum { PAIRS = 25, COUNT = PAIRS * PAIRS * 2 };
    static struct texts lists[PAIRS];
    static struct ring_consumer all[COUNT];
    for (unsigned i = 0; i < PAIRS; i++)
        lists[i] = terms_of(i);
    for (unsigned i = 0; i < COUNT; i++) {
        all[i] = consumer_at(10);
        all[i].filter = (struct filter){&lists[i % PAIRS], &lists[i / PAIRS % PAIRS],
                                        &lists[i / PAIRS / PAIRS]};
        ring_join(&ring, &all[i]);
    }
    for (unsigned tags = 0; tags < PAIRS; tags++) {
        struct ring_item item = {.id = 11 + tags, .tags = lists[tags], .json = SPAN_TEXT("{}")};
        int expected = woken = 0;
        for (unsigned i = 0; i < COUNT; i++)
            CHECK(all[i].waits || ring_wait(&ring, &all[i], UINT64_MAX));
        memcpy(item.cursor, at(LOG_A, item.id).cursor, sizeof item.cursor);
        ring_add(&ring, &item);
        for (unsigned i = 0; i < COUNT; i++) {
            CHECK(all[i].waits != filter_matches(&all[i].filter, &item.tags));
            CHECK(all[i].waits || (read_some(&all[i], 9) == RING_READ && taken_count == 1));
            expected += !all[i].waits;
        }
        CHECK(woken == expected);
    }
    for (unsigned i = 0; i < COUNT; i++)
        ring_leave(&ring, &all[i]);
    CHECK(ring.tag_waiters.table.count == 0);
}

TEST(nobody_waits_while_there_is_news)
{
    struct ring_consumer consumer = consumer_at(10), behind = consumer_at(3);
    add(11, "a", 10);
    CHECK(!ring_wait(&ring, &consumer, UINT64_MAX) && !ring_wait(&ring, &behind, UINT64_MAX));
    CHECK(read_some(&behind, 9) == RING_BEHIND);
}

TEST(the_oldest_changes_make_room)
{
    struct ring_consumer consumer = consumer_at(10);
    for (uint64_t id = 11; id <= 28; id++)
        add(id, "a", 1 << 20);
    CHECK(ring.bytes <= RING_BYTES_MAX && ring.base > 10);
    CHECK(read_some(&consumer, 9) == RING_BEHIND);
    consumer.position.id = ring.base - 1;
    CHECK(read_some(&consumer, 9) == RING_BEHIND);
    consumer.position.id = ring.base;
    CHECK(read_some(&consumer, 64) == RING_READ && taken_count == 28 - ring.base);
}

TEST(more_changes_than_places_fit)
{
    struct ring_consumer consumer = consumer_at(10);
    for (uint64_t id = 11; id <= 5010; id++)
        add(id, "a", 1);
    CHECK(read_some(&consumer, 5000) == RING_READ && taken_count == 5000);
    CHECK(taken[4999 % COUNT_OF(taken)] == 5010);
}

TEST(who_comes_from_another_log_reads_from_the_cluster)
{
    struct ring_consumer consumer = consumer_at(20);
    struct ring_position restored = at(LOG_B, 15);
    ring_join(&ring, &consumer);
    CHECK(ring_wait(&ring, &consumer, UINT64_MAX));
    ring_begin(&ring, &restored, 0);
    CHECK(woken == 1 && read_some(&consumer, 9) == RING_BEHIND);
    ring_leave(&ring, &consumer);
}

TEST(a_consumer_of_a_newer_log_gets_nothing_of_the_old_one)
{
    struct ring_consumer consumer = consumer_at(10);
    consumer.position = at(LOG_B, 10);
    add(11, "a", 10);
    CHECK(read_some(&consumer, 9) == RING_BEHIND && taken_count == 0);
}

TEST(a_consumer_with_other_permissions_reads_from_the_cluster)
{
    struct ring_consumer consumer = consumer_at(10);
    consumer.permissions = 1;
    add(11, "a", 10);
    CHECK(read_some(&consumer, 9) == RING_BEHIND && taken_count == 0);
}

TEST(the_ring_keeps_its_order_if_it_grows_after_it_has_dropped_changes)
{
    struct ring_consumer consumer = consumer_at(11);
    add(11, "a", RING_BYTES_MAX);
    for (uint64_t id = 12; id <= 2011; id++)
        add(id, "a", 1);
    for (uint64_t id = 12; id <= 2011; id++)
        CHECK(read_some(&consumer, 1) == RING_READ && taken[0] == id);
}

TEST(a_ring_that_begins_again_has_only_the_new_changes_and_permissions)
{
    struct ring_consumer consumer = consumer_at(10);
    const struct ring_position base = at(LOG_A, 10), later = at(LOG_A, 20);
    add(11, "a", 1);
    ring_begin(&ring, &base, 1);
    CHECK(read_some(&consumer, 9) == RING_BEHIND);
    consumer.permissions = 1;
    CHECK(read_some(&consumer, 9) == RING_AT_END && consumer.position.id == 10);
    ring_begin(&ring, &later, 1);
    CHECK(read_some(&consumer, 9) == RING_BEHIND);
}

TEST(a_consumer_that_is_ahead_of_the_ring_gets_no_change_again)
{
    struct ring_consumer all[] = {consumer_at(13), consumer_at(13)};
    const struct texts tag = {.at = {SPAN_TEXT("a")}, .count = 1};
    all[1].filter.any = &tag;
    for (size_t i = 0; i < COUNT_OF(all); i++) {
        ring_join(&ring, &all[i]);
        CHECK(read_some(&all[i], 9) == RING_AT_END && ring_wait(&ring, &all[i], 100));
    }
    add(11, "b", 1);
    ring_tick(&ring, 100);
    for (uint64_t id = 12; id <= 14; id++)
        add(id, "a", 1);
    for (size_t i = 0; i < COUNT_OF(all); i++) {
        CHECK(read_some(&all[i], 9) == RING_READ && taken_count == 1 && taken[0] == 14);
        ring_leave(&ring, &all[i]);
    }
}

TEST(a_consumer_that_sleeps_behind_the_ring_is_not_moved_to_its_head)
{
    struct ring_consumer consumer = consumer_at(3);
    const struct ring_position hidden = at(LOG_A, 20);
    ring_join(&ring, &consumer);
    CHECK(ring_sleep(&ring, &consumer, 100));
    ring_advance(&ring, &hidden);
    CHECK(consumer.position.id == 3);
    ring_leave(&ring, &consumer);
}

TEST(ids_may_have_gaps)
{
    struct ring_consumer consumer = consumer_at(12);
    for (uint64_t id = 11; id <= 9011; id += 3)
        add(id, "a", 1);
    CHECK(read_some(&consumer, 2) == RING_READ && taken[0] == 14 && taken[1] == 17);
    CHECK(read_some(&consumer, 5000) == RING_READ && taken_count == 2998);
}

TEST(consumers_pass_the_changes_that_the_gateway_may_not_read)
{
    struct ring_consumer waiting = consumer_at(10), busy = consumer_at(10);
    struct ring_position later = at(LOG_A, 500);
    ring_join(&ring, &waiting);
    CHECK(ring_wait(&ring, &waiting, UINT64_MAX));
    ring_advance(&ring, &later);
    CHECK(woken == 0 && strcmp(waiting.position.cursor, later.cursor) == 0);
    CHECK(read_some(&busy, 9) == RING_AT_END && busy.position.id == 500);
    ring_leave(&ring, &waiting);
}

TEST(consumers_of_a_stopped_ring_read_from_the_cluster)
{
    struct ring_consumer consumer = consumer_at(10);
    struct ring_position base = at(LOG_A, 10);
    ring_join(&ring, &consumer);
    CHECK(!ring_pause(&ring, &consumer, 0) && ring_wait(&ring, &consumer, UINT64_MAX));
    ring_stop(&ring);
    CHECK(woken == 1 && read_some(&consumer, 9) == RING_BEHIND && ring_pause(&ring, &consumer, 0));
    ring_begin(&ring, &base, 0);
    CHECK(woken == 2 && read_some(&consumer, 9) == RING_AT_END);
    ring_leave(&ring, &consumer);
}

TEST(time_and_the_end_wake_everybody)
{
    struct ring_consumer consumer = consumer_at(10);
    ring_join(&ring, &consumer);
    CHECK(ring_wait(&ring, &consumer, 100));
    ring_tick(&ring, 99);
    CHECK(woken == 0);
    ring_tick(&ring, 100);
    CHECK(woken == 1 && ring_wait(&ring, &consumer, 200));
    ring_end(&ring, NULL);
    CHECK(woken == 2 && read_some(&consumer, 9) == RING_ENDED);
    CHECK(!ring_wait(&ring, &consumer, 300));
    ring_leave(&ring, &consumer);
    CHECK(ring_consumers(&ring) == 0);
}

static void add_key(uint64_t id, const char *key)
{
    struct ring_item item = {.id = id, .key = SPAN_TEXT(key), .json = SPAN_TEXT("{}")};
    memcpy(item.cursor, at(LOG_A, id).cursor, sizeof item.cursor);
    ring_add(&ring, &item);
}

static void wait_for_prefix(struct ring_consumer *consumer, const char *prefix)
{
    consumer->by_key = true;
    consumer->waiter.filter = (struct key_filter){SPAN_TEXT(prefix), true};
    ring_join(&ring, consumer);
    CHECK(ring_wait(&ring, consumer, 100));
}

TEST(a_consumer_ends_with_its_signed_token_although_it_never_waits)
{
    static struct rights rights = {.is_signed = true, .read.all = true};
    struct grant grant = {.until_ms = 100};
    struct ring_consumer consumer = consumer_at(10);
    consumer.rights = &rights;
    consumer.grant = &grant;
    ring_join(&ring, &consumer);
    add(11, "a", 1);
    ring_tick(&ring, 99);
    CHECK(read_some(&consumer, 9) == RING_READ);
    add(12, "a", 1);
    ring_tick(&ring, 100);
    CHECK(read_some(&consumer, 9) == RING_ENDED && taken_count == 0 && consumer.denial != NULL);
    ring_leave(&ring, &consumer);
}

TEST(a_consumer_by_key_is_not_touched_by_other_keys)
{
    struct ring_consumer consumer = consumer_at(10);
    wait_for_prefix(&consumer, "a/");
    add_key(11, "b/1");
    CHECK(woken == 0 && consumer.position.id == 10);
    add_key(12, "a/1");
    CHECK(woken == 1 && consumer.position.id == 11);
    add_key(13, "b/2");
    CHECK(read_some(&consumer, 9) == RING_READ && taken_count == 1 && taken[0] == 12);
    CHECK(ring_wait(&ring, &consumer, 100));
    add_key(14, "b/3");
    ring_end(&ring, NULL);
    CHECK(woken == 2 && consumer.position.id == 14);
}

TEST(a_consumer_by_key_reads_gaps_from_the_cluster)
{
    struct ring_consumer consumer = consumer_at(10);
    wait_for_prefix(&consumer, "a/");
    add_key(11, "b/1");
    add_key(13, "a/1");
    ring_tick(&ring, 1);
    CHECK(woken == 1 && consumer.position.id == 11 && read_some(&consumer, 9) == RING_BEHIND);
    consumer.position = at(LOG_A, 13);
    CHECK(ring_wait(&ring, &consumer, 100));
    struct ring_position later = at(LOG_A, 14);
    ring_advance(&ring, &later);
    ring_tick(&ring, 1);
    CHECK(woken == 2 && consumer.position.id == 13 && read_some(&consumer, 9) == RING_BEHIND);
}

TEST(a_confirmation_is_shared_while_it_is_recent_and_fits)
{
    struct ring_consumer asking = consumer_at(12), other = consumer_at(13), slow = consumer_at(11);
    struct ring_confirmation found;
    ring_confirm(&ring, &asking, &(struct ring_confirmation){asking.position, 100, false});
    CHECK(ring_find_confirmed(&ring, &other, 12, 200, &found) && found.position.id == 12);
    CHECK(!ring_find_confirmed(&ring, &other, 13, 200, &found));
    CHECK(!ring_find_confirmed(&ring, &slow, 0, 200, &found));
    CHECK(!ring_find_confirmed(&ring, &other, 0, 100 + RING_CONFIRMED_MS, &found));
    slow.position = at(LOG_B, 13);
    ring_confirm(&ring, &slow, &(struct ring_confirmation){slow.position, 100, false});
    CHECK(ring_find_confirmed(&ring, &other, 12, 200, &found) && found.position.id == 12);
    other.position = at(LOG_B, 13);
    CHECK(!ring_find_confirmed(&ring, &other, 0, 200, &found));
    struct ring_position base = at(LOG_B, 10);
    ring_begin(&ring, &base, 0);
    CHECK(!ring_find_confirmed(&ring, &other, 0, 200, &found));
}

TEST_MAIN_FIXTURE(set_up, tear_down)
