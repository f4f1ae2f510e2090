/* validator_test.c - the process between consensus, storage and the validators. This file stands in
 * for its links and for HTTP. */
#include "validator/validator.h"

#include "common/text.h"
#include "protocol/log/entry.h"
#include "protocol/net/link.h"
#include "tests/kit/test.h"
#include "validator/http_calls.h"

static struct service_base *process;
static const struct link_options *consensus, *storage;
static http_calls_result *on_result;
static struct judge_call call;
static char request[1024], error[32];
static uint32_t calls, announcements, verdicts;
static struct message_checked verdict;

void link_connect(struct link *link, struct loop *loop, const char *path,
                  const struct link_options *options, void *owner)
{
    *(options->handlers[MESSAGE_CHECK] != NULL ? &consensus : &storage) = options;
}

void link_notify(struct link *link, uint32_t neighbour, const struct message *message)
{
    if (message->type != MESSAGE_CHECKED)
        return;
    verdict = message->checked;
    span_to_string(error, sizeof error, verdict.error);
    ++*(verdict.ticket == 0 ? &announcements : &verdicts);
}

enum err http_calls_open(struct http_calls **gives, struct loop *loop, const char *ca_file,
                         http_calls_result *result, void *owner)
{
    on_result = result;
    return ERR_NONE;
}

void http_calls_send(struct http_calls *unused, const struct judge_call *sent,
                     const struct validator *validator, const char *bearer, struct span body)
{
    call = *sent;
    calls++;
    span_to_string(request, sizeof request, body);
}

/* clang-format off */
bool link_is_up(const struct link *link, uint32_t neighbour) { return true; }
void link_close(struct link *link) {}
void http_calls_close(struct http_calls **takes) {}
/* clang-format on */

static void end_turn(void)
{
    process->loop.flush(process);
}

static void receive(const struct link_options *link, struct message message)
{
    CHECK(link->handlers[message.type](process, 0, &message) == ERR_NONE);
    end_turn();
}

/* Sends a table with a validator of the tag "b", in the first message of a feed or a later one. */
static void send_table(bool is_first, uint64_t index, const char *secret)
{
    SCOPED(bytes) body = {0};
    struct validators table = {0};
    validators_encode_body(&(struct validator_change){.name = SPAN_TEXT("v"),
                                                      .url = SPAN_TEXT("https://host/"),
                                                      .tag = SPAN_TEXT("b"),
                                                      .secret = SPAN_TEXT(secret),
                                                      .timeout_ms = VALIDATOR_UNCHANGED},
                           &body);
    CHECK(table_apply(&validators_table, &table, bytes_span(&body), &(struct table_context){0}) ==
          ERR_NONE);
    const struct span saved = table_save(&validators_table, &table);
    if (is_first)
        receive(storage, (struct message){MESSAGE_WATCHING, .watching = {.validators = saved,
                                                                         .applied_index = index}});
    else
        receive(storage, (struct message){MESSAGE_FEED, .feed = {.validators = saved,
                                                                 .validators_changed = true,
                                                                 .applied_index = index}});
}

/* The put has a change for each letter of `tags`, with the keys k0, k1 and so on. */
static void send_put(uint64_t ticket, uint64_t index, const char *tags)
{
    SCOPED(bytes) body = {0}, record = {0};
    change_body_begin(&body, (uint32_t)strlen(tags));
    for (size_t i = 0; tags[i] != '\0'; i++) {
        const char key[] = {'k', (char)('0' + i)};
        change_body_add(&body, &(struct change){.has_key = true,
                                                .key = SPAN(key, sizeof key),
                                                .tags = {.at = {SPAN(tags + i, 1)}, .count = 1}});
    }
    entry_encode(&(struct entry){.kind = ENTRY_DATA, .body = bytes_span(&body)}, &record);
    receive(consensus, (struct message){MESSAGE_CHECK, .check = {.ticket = ticket,
                                                                 .index = index,
                                                                 .record = bytes_span(&record)}});
}

static int set_up(void **unused)
{
    process = bytes_zeroed(1, validator_service.size);
    process->data = "/data";
    calls = announcements = verdicts = 0;
    return validator_service.open(process) != ERR_NONE;
}

static int tear_down(void **unused)
{
    validator_service.close(process);
    bytes_free(process);
    return 0;
}

TEST(a_validator_sees_each_change_that_matches_and_no_other)
{
    send_table(true, 1, "");
    send_put(1, 1, "abcb");
    CHECK(calls == 1 && verdicts == 0);
    CHECK(strstr(request, "\"k1\"") != NULL && strstr(request, "\"k3\"") != NULL);
    CHECK(strstr(request, "\"k0\"") == NULL && strstr(request, "\"k2\"") == NULL);
}

TEST(a_put_waits_for_its_table_on_a_new_feed_as_on_a_running_one)
{
    for (int is_first = 0; is_first <= 1; is_first++) {
        tear_down(NULL);
        set_up(NULL);
        send_put(1, 5, "b");
        receive(storage, (struct message){MESSAGE_FEED, .feed.applied_index = 4});
        send_table(is_first, 5, "");
        CHECK(calls == 1 && verdicts == 0);
        send_put(2, 6, "a");
        CHECK(verdicts == 0);
        receive(storage, (struct message){MESSAGE_FEED, .feed.applied_index = 6});
        CHECK(verdicts == 1 && verdict.ticket == 2 && verdict.index == 6);
    }
}

TEST(a_restarted_consensus_is_told_of_the_process_and_gets_no_old_verdict)
{
    consensus->up(process, 0);
    CHECK_NUMBER(announcements, 0);
    send_table(true, 1, "");
    send_put(1, 1, "b");
    consensus->down(process, 0);
    consensus->up(process, 0);
    on_result(process, &call, REPLY_ACCEPTS, SPAN_TEXT(""), "");
    end_turn();
    CHECK(announcements == 2 && verdicts == 0);
}

TEST(a_put_does_not_pass_because_a_secret_is_missing_or_the_queue_is_full)
{
    send_table(true, 1, "missing");
    send_put(1, 1, "b");
    CHECK(calls == 0 && verdicts == 1 && verdict.unchecked);
    CHECK_STRING(error, "E_VALIDATOR");
    const struct message waiting = {MESSAGE_CHECK, .check = {.ticket = 2, .index = 2}};
    while (verdicts == 1)
        CHECK(consensus->handlers[MESSAGE_CHECK](process, 0, &waiting) == ERR_NONE);
    CHECK_STRING(error, "E_BUSY");
}

TEST_MAIN_FIXTURE(set_up, tear_down)
