/* put_outcome_test.c - a call that fails temporarily leaves the outcome of a put open. */
#include "client/c/handle/client.h"
#include "outbox/put_outcome.h"
#include "tests/kit/client_kit.h"

/* Sends a put of `rows` rows, 0 or 1, to a node that answers writes and questions about them with
 * `of_writes`, and reads with `of_reads`. */
static enum put_outcome outcome_of(uint32_t rows, bool is_repair, enum err of_writes,
                                   enum err of_reads)
{
    static const char *const headers[] = {"outbox-id", "1"};
    static struct outbox_changes changes;
    static struct noted_put put;
    struct ca_error error;
    struct stage *stage = stage_open(1, 500);
    changes.at[0] = (struct ca_change){.headers = {.pairs = headers, .count = 1}};
    changes.count = rows;
    changes.is_repair = is_repair;
    CHECK(ca_write_new(stage->ca, &put.write) == CA_OK);
    atomic_store(&stage->nodes[0].refuse, of_writes);
    atomic_store(&stage->nodes[0].refuse_reads, of_reads);
    enum put_outcome outcome = put_send(stage->ca, &put, &changes, &error);
    stage_close(stage);
    return outcome;
}

TEST(a_put_that_fails_temporarily_stays_open)
{
    CHECK(outcome_of(1, false, ERR_NO_LEADER, ERR_NONE) == PUT_OPEN);
}

/* The relay asks for the outcome of a repair that is held up, and of a put whose rows are gone. */
TEST(a_question_that_fails_temporarily_leaves_the_put_open)
{
    CHECK(outcome_of(1, true, ERR_NO_LEADER, ERR_NONE) == PUT_OPEN);
    CHECK(outcome_of(0, false, ERR_NO_LEADER, ERR_NONE) == PUT_OPEN);
}

TEST(a_request_that_cannot_be_allocated_leaves_the_put_open)
{
    static struct outbox_changes changes;
    static struct noted_put put;
    struct ca_error error;
    struct client_request *request;
    struct stage *stage = stage_open(1, 500);
    stage->ca->request_count += 1u << 30; /* the table of requests counts as full */
    while ((request = requests_open(stage->ca, MESSAGE_OUTCOME)) != NULL)
        requests_close(stage->ca, request);
    for (changes.count = 0; changes.count <= 1; changes.count++)
        CHECK(put_send(stage->ca, &put, &changes, &error) == PUT_OPEN);
    CHECK(ca_last_error(stage->ca)->code == CA_NOMEM);
    stage->ca->request_count -= 1u << 30;
    stage_close(stage);
}

TEST(only_a_complete_search_of_the_log_refuses_a_put)
{
    CHECK(outcome_of(1, false, ERR_OUTCOME_EXPIRED, ERR_NO_LEADER) == PUT_OPEN);
    CHECK(outcome_of(1, false, ERR_OUTCOME_EXPIRED, ERR_TRUNCATED) == PUT_LOST);
    CHECK(outcome_of(1, false, ERR_OUTCOME_EXPIRED, ERR_NONE) == PUT_REFUSED);
}

TEST_MAIN()
