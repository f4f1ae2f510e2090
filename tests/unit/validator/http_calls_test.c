#include "validator/http_calls.h"

#include "tests/kit/test.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static bool is_forbidden(int family, const char *text)
{
    struct sockaddr_in v4 = {.sin_family = AF_INET};
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6};
    CHECK(inet_pton(family, text, family == AF_INET ? (void *)&v4.sin_addr : &v6.sin6_addr) == 1);
    return http_calls_is_forbidden(family == AF_INET ? (const void *)&v4 : (const void *)&v6);
}

TEST(link_local_addresses_are_never_called)
{
    CHECK(is_forbidden(AF_INET, "169.254.169.254") && is_forbidden(AF_INET, "169.254.0.1"));
    CHECK(is_forbidden(AF_INET6, "fe80::1") && is_forbidden(AF_INET6, "::ffff:169.254.169.254"));
    CHECK(!is_forbidden(AF_INET, "127.0.0.1") && !is_forbidden(AF_INET, "10.0.0.1"));
    CHECK(!is_forbidden(AF_INET6, "::1") && !is_forbidden(AF_INET6, "::ffff:10.0.0.1"));
    CHECK(http_calls_is_forbidden(&(struct sockaddr){.sa_family = AF_UNIX}));
}

TEST(a_redirect_or_a_wrong_path_is_no_verdict)
{
    CHECK(http_calls_meaning(200) == REPLY_ACCEPTS && http_calls_meaning(204) == REPLY_ACCEPTS);
    CHECK(http_calls_meaning(422) == REPLY_REFUSES && http_calls_meaning(403) == REPLY_REFUSES);
    CHECK(http_calls_meaning(302) == REPLY_FAILED && http_calls_meaning(404) == REPLY_FAILED);
    CHECK(http_calls_meaning(500) == REPLY_FAILED && http_calls_meaning(0) == REPLY_FAILED);
}

struct exchange {
    char request[1024];
    uint32_t results, failure;
    enum judge_reply reply;
    size_t detail_size;
};

static void on_result(void *owner, const struct judge_call *call, enum judge_reply reply,
                      struct span detail, const char *cause)
{
    struct exchange *exchange = owner;
    exchange->results++;
    exchange->failure = call->failure;
    exchange->reply = reply;
    exchange->detail_size = detail.size;
}

/* Asks a server that sends `head` and `body_size` bytes, and closes; without `head` it is silent.
 * The environment names the same server as a proxy, whose use would show in the request line. */
static struct exchange ask(const char *head, size_t body_size)
{
    static const char body[8192];
    struct exchange exchange = {0};
    struct loop loop = {0};
    struct http_calls *calls;
    struct validator validator = {.timeout_ms = head != NULL ? 30000 : 20};
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof address;
    int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0), peer = -1;
    CHECK(bind(listener, (void *)&address, size) == 0 && listen(listener, 4) == 0);
    CHECK(getsockname(listener, (void *)&address, &size) == 0);
    snprintf(validator.url, sizeof validator.url, "http://127.0.0.1:%u/", ntohs(address.sin_port));
    CHECK(setenv("http_proxy", validator.url, 1) == 0);
    CHECK(unsetenv("no_proxy") == 0 && unsetenv("NO_PROXY") == 0);
    CHECK(http_calls_open(&calls, &loop, NULL, on_result, &exchange) == ERR_NONE);
    http_calls_send(calls, &(struct judge_call){0}, &validator, "token", SPAN_TEXT("[put]"));
    for (size_t taken = 0; exchange.results == 0;) {
        loop_turn(&loop, 1);
        peer = peer >= 0 || head == NULL ? peer : accept(listener, NULL, NULL);
        ssize_t count =
            recv(peer, exchange.request + taken, sizeof exchange.request - 1 - taken, MSG_DONTWAIT);
        taken += count > 0 ? (size_t)count : 0;
        if (head == NULL || count <= 0 || strstr(exchange.request, "[put]") == NULL)
            continue;
        CHECK(send(peer, head, strlen(head), MSG_NOSIGNAL) == (ssize_t)strlen(head));
        CHECK(body_size == 0 || send(peer, body, body_size, MSG_NOSIGNAL) == (ssize_t)body_size);
        shutdown(peer, SHUT_WR);
        shutdown(listener, SHUT_RDWR);
    }
    http_calls_close(&calls);
    close(listener);
    if (peer >= 0)
        close(peer);
    CHECK_NUMBER(exchange.results, 1);
    return exchange;
}

TEST(only_a_reply_that_is_whole_or_too_long_is_a_verdict)
{
    static const struct {
        uint32_t status, announced, sent;
        enum judge_reply reply;
    } cases[] = {{200, 0, 0, REPLY_ACCEPTS},      {200, 5000, 5000, REPLY_ACCEPTS},
                 {200, 10, 9, REPLY_FAILED},      {200, 5000, 4096, REPLY_FAILED},
                 {400, 1, 1, REPLY_REFUSES},      {409, 5000, 5000, REPLY_REFUSES},
                 {422, 10, 9, REPLY_FAILED},      {300, 0, 0, REPLY_FAILED},
                 {307, 0, 0, REPLY_FAILED},       {401, 0, 0, REPLY_FAILED},
                 {500, 5000, 5000, REPLY_FAILED}, {429, 0, 0, REPLY_FAILED}};
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        char head[128];
        snprintf(head, sizeof head, "HTTP/1.1 %u X\r\nLocation: /b\r\nContent-Length: %u\r\n\r\n",
                 cases[i].status, cases[i].announced);
        const struct exchange exchange = ask(head, cases[i].sent);
        CHECK_NUMBER(exchange.reply, cases[i].reply);
        CHECK(strstr(exchange.request, "POST / ") == exchange.request);
        CHECK(strstr(exchange.request, "\r\nAuthorization: Bearer token\r\n") != NULL);
        if (exchange.reply != REPLY_FAILED)
            CHECK_NUMBER(exchange.detail_size, min_u64(cases[i].sent, 4096));
        else if (cases[i].sent == cases[i].announced)
            CHECK_NUMBER(exchange.failure, cases[i].status);
    }
    CHECK_NUMBER(ask("", 0).reply, REPLY_FAILED);
    CHECK_NUMBER(ask(NULL, 0).failure, VALIDATOR_FAILURE_TIMEOUT);
}

TEST_MAIN()
