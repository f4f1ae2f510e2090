#include "gateway/consul/consul_wire.h"

#include "tests/kit/test.h"

static struct http_request request;

static bool finishes_as(unsigned status, const char *text)
{
    consul_wire_finish(&request);
    bool is_equal =
        request.reply.status == status && span_is(bytes_span(&request.reply.body), text);
    http_reply_close(&request.reply);
    return is_equal;
}

TEST(our_errors_get_the_statuses_of_consul)
{
    http_reply_error(&request.reply, HTTP_UNAVAILABLE, ERR_NO_LEADER, "no leader");
    CHECK(finishes_as(500, "no leader"));
    http_reply_error(&request.reply, HTTP_NOT_FOUND, ERR_NOT_FOUND, "not about a key");
    CHECK(finishes_as(500, "not about a key"));
    http_reply_error(&request.reply, HTTP_REJECTED, ERR_REJECTED, "two\nlines");
    CHECK(finishes_as(400, "two lines"));
    http_reply_error(&request.reply, HTTP_TOO_MANY_REQUESTS, ERR_QUOTA, "slow down");
    CHECK(finishes_as(429, "slow down"));
    consul_wire_fail(&request, HTTP_NOT_FOUND, "not translated");
    CHECK(finishes_as(404, "not translated"));
}

TEST(an_unknown_outcome_is_500_even_if_the_last_attempt_met_a_limit)
{
    http_reply_client_error(&request.reply, &(struct ca_error){.code = CA_OPEN, .name = "E_QUOTA"},
                            true);
    CHECK(finishes_as(500, "The outcome is unknown: the write may or may not take effect"));
}

TEST_MAIN()
