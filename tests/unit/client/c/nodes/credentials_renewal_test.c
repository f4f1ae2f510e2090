/* credentials_renewal_test.c - a key was revoked while a node let its write in. */
#include "client/c/handle/client.h"

#include "tests/kit/client_kit.h"

/* A handle with credentials; their file is not there, so it keeps its keys. */
static struct stage *stage_with_credentials(void)
{
    struct stage *stage = stage_open(1, 5000);
    stage->ca->renewal = calloc(1, sizeof *stage->ca->renewal);
    snprintf(stage->ca->renewal->path, sizeof stage->ca->renewal->path, "/missing.cred");
    return stage;
}

TEST(what_the_log_has_denied_is_written_under_another_identity)
{
    struct stage *stage = stage_with_credentials();
    struct ca_result result;
    atomic_store(&stage->nodes[0].deny, 1);
    CHECK(put_text(stage->ca, "one", NULL, &result) == CA_OK);
    CHECK(result.attempts == 2 && stage->log.last_id == 1);
    CHECK(memcmp(result.write.txid, stage->nodes[0].denied[0], sizeof result.write.txid) != 0);
    stage_close(stage);
}

TEST(it_gets_another_identity_once)
{
    struct stage *stage = stage_with_credentials();
    struct ca_result result;
    atomic_store(&stage->nodes[0].deny, 3);
    CHECK(put_text(stage->ca, "one", NULL, &result) == CA_REFUSED);
    CHECK(strcmp(result.error.name, "E_DENIED") == 0 && stage->log.last_id == 0);
    stage_close(stage);
}

TEST(a_write_keeps_the_name_that_its_caller_gave_it)
{
    struct stage *stage = stage_with_credentials();
    struct ca_change change = {.data = {"one", 3}};
    struct ca_write write;
    struct ca_result result;
    CHECK(ca_write_new(stage->ca, &write) == CA_OK);
    atomic_store(&stage->nodes[0].deny, 1);
    CHECK(ca_put_named(stage->ca, &write, &change, 1, &result) == CA_REFUSED);
    CHECK(memcmp(result.write.txid, write.txid, sizeof write.txid) == 0 && stage->log.last_id == 0);
    stage_close(stage);
}

TEST(pipelined_writes_stay_in_order)
{
    struct stage *stage = stage_with_credentials();
    struct ca_result result;
    atomic_store(&stage->nodes[0].deny, 3);
    for (uint64_t i = 1; i <= 3; i++) {
        struct ca_change change = {.data = {&"123"[i - 1], 1}};
        CHECK(ca_put_begin(stage->ca, NULL, &change, 1, (void *)i, NULL) == CA_OK);
    }
    for (uint64_t i = 1; i <= 3; i++) {
        while (ca_next(stage->ca, &result) == CA_AGAIN)
            client_poll(stage->ca, 100);
        CHECK(result.error.code == CA_OK && result.id == (uint64_t)result.token);
    }
    stage_close(stage);
}

TEST(a_consumer_outlives_one_denied_position_and_one_denied_read)
{
    struct stage *stage = stage_with_credentials();
    struct fake *node = &stage->nodes[0];
    const struct ca_follow_options options = {.consumer = "billing"};
    const struct ca_row *row;
    struct ca_follow *follow;
    CHECK(put_text(stage->ca, "one", NULL, NULL) == CA_OK);
    atomic_store(&node->deny, 2); /* each request is tried twice */
    atomic_store(&node->refuse_reads, ERR_DENIED);
    CHECK(ca_follow_open(stage->ca, &options, &follow) == CA_OK);
    while (atomic_load(&node->reads_refused) < 2)
        CHECK(ca_follow_next(follow, 1, &row) == CA_AGAIN);
    atomic_store(&node->refuse_reads, ERR_NONE);
    CHECK(ca_follow_next(follow, 10000, &row) == CA_OK && row->id == 1);
    atomic_store(&node->refuse, ERR_DENIED);
    CHECK(ca_follow_next(follow, 10000, &row) == CA_REFUSED);
    stage_close(stage);
}

TEST_MAIN()
