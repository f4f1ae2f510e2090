/* pipeline_test.c - pipelined puts take effect in the order in which they began, whatever happens
 * to them. */
#include "tests/kit/client_kit.h"

static uint64_t begin(struct ca *ca, uintptr_t token)
{
    struct ca_change change = {.data = {"x", 1}};
    uint64_t number;
    CHECK(ca_put_begin(ca, NULL, &change, 1, (void *)token, &number) == CA_OK);
    return number;
}

static void begin_many(struct ca *ca, uintptr_t first, uintptr_t last)
{
    for (uintptr_t token = first; token <= last; token++)
        begin(ca, token);
}

static int puts_seen(struct stage *stage)
{
    return atomic_load(&stage->nodes[0].puts_seen) + atomic_load(&stage->nodes[1].puts_seen);
}

static void wait_until_seen(struct stage *stage, int count)
{
    while (puts_seen(stage) < count)
        ca_poll(stage->ca, 5);
}

/* The reply to a status comes behind those to the puts. */
static void wait_until_answered(struct stage *stage, int count, uint32_t nodes)
{
    wait_until_seen(stage, count);
    warm_up(stage, nodes);
}

/* Each of the outstanding puts has its token as its id, up to `last`. */
static void check_order(struct stage *stage, uint64_t last)
{
    struct ca_result result;
    for (; ca_outstanding(stage->ca) > 0; ca_poll(stage->ca, 100))
        while (ca_next(stage->ca, &result) == CA_OK)
            if (result.error.code != CA_OK || result.id != (uintptr_t)result.token)
                fail_msg("put %zu: %s, id %llu", (size_t)result.token, result.error.name,
                         (unsigned long long)result.id);
    CHECK(stage->log.last_id == last);
}

static void refuse_all(struct stage *stage, enum err err)
{
    atomic_store(&stage->nodes[0].refuse, err);
    atomic_store(&stage->nodes[1].refuse, err);
}

TEST(refused_puts_are_sent_again_before_those_behind_them)
{
    static const enum err refusals[] = {ERR_QUOTA, ERR_BUSY, ERR_NO_LEADER, ERR_NOT_READY};
    for (size_t i = 0; i < COUNT_OF(refusals); i++) {
        struct stage *stage = stage_open(2, 20000);
        warm_up(stage, 2);
        refuse_all(stage, refusals[i]);
        begin_many(stage->ca, 1, 10);
        wait_until_answered(stage, 10, 2);
        refuse_all(stage, ERR_NONE);
        warm_up(stage, 2); /* the puts may have been sent and refused once more */
        begin_many(stage->ca, 11, 20);
        check_order(stage, 20);
        stage_close(stage);
    }
}

TEST(puts_that_a_node_lost_are_sent_again_before_those_behind_them)
{
    struct stage *stage = stage_open(2, 20000);
    warm_up(stage, 2);
    atomic_store(&stage->nodes[0].lose_puts, 2);
    atomic_store(&stage->nodes[1].lose_puts, 2);
    begin(stage->ca, 1);
    wait_until_seen(stage, 1);
    for (uint64_t end = clock_now_ms() + 50; clock_now_ms() < end;) /* its time ends later */
        ca_poll(stage->ca, 10);
    begin(stage->ca, 2);
    wait_until_seen(stage, 2);
    atomic_store(&stage->nodes[0].lose_puts, 0);
    atomic_store(&stage->nodes[1].lose_puts, 0);
    wait_until_seen(stage, 3);
    begin(stage->ca, 3);
    check_order(stage, 3);
    stage_close(stage);
}

TEST(puts_of_a_killed_node_go_on_in_order)
{
    struct stage *stage = stage_open(2, 20000);
    warm_up(stage, 2);
    atomic_store(&stage->nodes[0].lose_puts, 10);
    atomic_store(&stage->nodes[1].lose_puts, 10);
    begin_many(stage->ca, 1, 10);
    wait_until_seen(stage, 10);
    uint32_t used = atomic_load(&stage->nodes[0].puts_seen) > 0 ? 0 : 1;
    atomic_store(&stage->nodes[1 - used].lose_puts, 0);
    fake_stop(&stage->nodes[used]);
    begin_many(stage->ca, 11, 20);
    check_order(stage, 20);
    stage_close(stage);
}

/* Whether it was given up or is refused for good. */
TEST(a_put_that_ends_without_effect_holds_up_no_other)
{
    struct stage *stage = stage_open(1, 20000);
    struct ca_result result;
    refuse_all(stage, ERR_QUOTA);
    uint64_t first = begin(stage->ca, 1);
    begin_many(stage->ca, 1, 3);
    wait_until_answered(stage, 4, 1);
    CHECK(ca_cancel(stage->ca, first) == CA_OK);
    CHECK(ca_next(stage->ca, &result) == CA_OK && result.error.code != CA_OK);
    refuse_all(stage, ERR_NONE);
    check_order(stage, 3);
    refuse_all(stage, ERR_DENIED);
    begin(stage->ca, 0);
    while (ca_next(stage->ca, &result) != CA_OK)
        ca_poll(stage->ca, 100);
    CHECK(result.error.code == CA_REFUSED);
    refuse_all(stage, ERR_NONE);
    begin_many(stage->ca, 4, 6);
    check_order(stage, 6);
    stage_close(stage);
}

TEST_MAIN()
