/* pending_reads_test.c - which long polls a change wakes. */
#include "api/core/pending_reads.h"

#include "protocol/log/change.h"
#include "tests/kit/test.h"

#include <stdio.h>

static struct pending_reads reads; /* too large for the stack */

static int tear_down(void **state)
{
    pending_reads_close(&reads);
    reads = (struct pending_reads){0};
    return 0;
}

/* A long poll for this tag; NULL: for everything. */
static struct pending_read *poll_for(const char *tag)
{
    struct frontend_route route = {0};
    struct read_query query = {.block_ms = 1000};
    struct pending_read *pending;
    if (tag != NULL)
        query.read.tags.at[query.read.tags.count++] = SPAN_TEXT(tag);
    CHECK(pending_reads_add(&reads, &route, 1, MESSAGE_LIST, &query, &pending) == ERR_NONE);
    pending_reads_set_state(&reads, pending, PENDING_READ_MATCH);
    pending->deadline_ms = 1000;
    return pending;
}

static void apply_change(const char *tag)
{
    SCOPED(bytes) body = {0}, links = {0};
    uint8_t hash[HASH_SIZE] = {0};
    struct change change = {0};
    if (tag != NULL)
        change.tags.at[change.tags.count++] = SPAN_TEXT(tag);
    change_body_begin(&body, 1);
    change_body_add(&body, &change);
    effect_link_append(&links, hash, (uint64_t[]){0}, (uint16_t)change.tags.count,
                       (struct span){0});
    pending_reads_wake(&reads, &(struct effect){.change_count = 1,
                                                .first_id = 1,
                                                .last_id = 1,
                                                .links = bytes_span(&links),
                                                .body = bytes_span(&body)});
}

static bool is_woken(const struct pending_read *pending)
{
    return pending->deadline_ms == 0;
}

TEST(a_change_wakes_those_who_wait_for_its_tag)
{
    const struct pending_read *tag = poll_for("coke/a/b"), *path = poll_for("coke/*");
    const struct pending_read *deeper = poll_for("coke/a/*"), *all = poll_for(NULL);
    const struct pending_read *other = poll_for("pepsi/*"), *shorter = poll_for("coke/a");
    CHECK(pending_reads_is_busy(&reads) == false);
    apply_change("coke/a/b");
    CHECK(is_woken(tag) && is_woken(path) && is_woken(deeper) && is_woken(all));
    CHECK(!is_woken(other) && !is_woken(shorter) && pending_reads_is_busy(&reads));
}

TEST(a_change_without_a_tag_wakes_those_who_wait_for_any)
{
    const struct pending_read *all = poll_for(NULL), *tag = poll_for("a");
    apply_change(NULL);
    CHECK(is_woken(all) && !is_woken(tag));
}

TEST(each_of_many_polls_is_woken_by_its_own_tag_alone)
{
    enum { MANY = 1000 };
    static struct pending_read *polls[MANY];
    char tag[32];
    for (uint32_t i = 0; i < MANY; i++) {
        snprintf(tag, sizeof tag, "coke/%u", i);
        polls[i] = poll_for(tag);
    }
    apply_change("coke/500");
    for (uint32_t i = 0; i < MANY; i++)
        CHECK(is_woken(polls[i]) == (i == 500));
}

TEST(only_woken_polls_and_reads_at_the_barrier_are_busy)
{
    struct pending_read *polls[300];
    uint32_t slot = 0;
    for (uint32_t i = 0; i < COUNT_OF(polls); i++)
        polls[i] = poll_for(i == 63 || i == 64 || i == 70 || i == 299 ? "a" : "b");
    CHECK(pending_reads_next_busy(&reads, &slot) == NULL);
    apply_change("a");
    pending_reads_set_state(&reads, polls[0], PENDING_READ_BARRIER);
    pending_reads_set_state(&reads, polls[70], PENDING_READ_STORAGE);
    pending_reads_remove(&reads, polls[1]);
    const uint32_t busy[] = {0, 63, 64, 299};
    for (size_t i = 0; i < COUNT_OF(busy); i++)
        CHECK(pending_reads_next_busy(&reads, &slot) == polls[busy[i]]);
    CHECK(pending_reads_next_busy(&reads, &slot) == NULL);
}

TEST(polls_of_one_tag_end_in_any_order)
{
    struct pending_read *polls[5];
    for (size_t i = 0; i < COUNT_OF(polls); i++)
        polls[i] = poll_for("a");
    pending_reads_remove(&reads, polls[2]);
    pending_reads_remove(&reads, polls[4]);
    pending_reads_remove(&reads, polls[0]);
    apply_change("a");
    CHECK(is_woken(polls[1]) && is_woken(polls[3]));
}

TEST(a_slot_is_used_again_but_not_its_ticket)
{
    struct pending_read *first = poll_for("a"), *second = poll_for("b");
    uint64_t ticket = first->ticket;
    pending_reads_remove(&reads, first);
    struct pending_read *third = poll_for("c");
    CHECK(third->ticket % PENDING_READS_MAX == ticket % PENDING_READS_MAX);
    CHECK(reads.count == 2 && reads.polling == 2);
    CHECK(pending_reads_find_query(&reads, second->ticket) == NULL);
    pending_reads_set_state(&reads, second, PENDING_READ_STORAGE);
    pending_reads_set_state(&reads, third, PENDING_READ_STORAGE);
    CHECK(pending_reads_find_query(&reads, ticket) == NULL);
    CHECK(pending_reads_find_query(&reads, second->ticket) == second);
}

TEST(each_kind_of_read_has_its_own_slots)
{
    const struct frontend_route route = {0};
    const struct read_query poll = {.block_ms = 1000};
    struct pending_read *pending, *last = NULL;
    uint64_t held = 1;
    for (uint32_t i = 0; i < PENDING_READS_POLLS_MAX; i++)
        last = poll_for(NULL);
    CHECK(pending_reads_add(&reads, &route, 1, MESSAGE_LIST, &poll, &pending) == ERR_BUSY);
    for (uint32_t i = 0; i < PENDING_READS_KIND_MAX; i++)
        CHECK(pending_reads_add(&reads, &route, 1, MESSAGE_GET, NULL, &pending) == ERR_NONE);
    CHECK(pending_reads_add(&reads, &route, 1, MESSAGE_GET, NULL, &pending) == ERR_BUSY);
    CHECK(pending_reads_add(&reads, &route, 1, MESSAGE_PUT, NULL, &pending) == ERR_NONE);
    last->hold = (struct usage_hold){&held, 1};
    pending_reads_remove(&reads, last);
    CHECK(held == 0 && poll_for(NULL) != NULL);
}

TEST_MAIN_FIXTURE(NULL, tear_down)
