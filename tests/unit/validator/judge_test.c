#include "validator/judge.h"

#include "protocol/log/change.h"
#include "protocol/log/entry.h"
#include "tests/kit/test.h"

static struct judge judge;
static struct validators table;
static struct judge_call calls[JUDGE_CALLS_MAX + 1];
static struct judge_verdict verdict;

static void add(const char *name, const char *tag, uint64_t on_failure)
{
    SCOPED(bytes) body = {0};
    validators_encode_body(&(struct validator_change){.name = SPAN_TEXT(name),
                                                      .url = SPAN_TEXT("http://host/"),
                                                      .tag = SPAN_TEXT(tag),
                                                      .timeout_ms = VALIDATOR_UNCHANGED,
                                                      .on_failure = on_failure},
                           &body);
    CHECK(table_apply(&validators_table, &table, bytes_span(&body), &(struct table_context){0}) ==
          ERR_NONE);
    CHECK(judge_set_table(&judge, table_save(&validators_table, &table), judge.applied + 1) ==
          ERR_NONE);
}

static bool try_copy(uint64_t ticket, const char *tag, uint64_t txid, uint64_t writer)
{
    SCOPED(bytes) body = {0}, record = {0};
    const struct change change = {.tags = {.at = {SPAN_TEXT(tag)}, .count = 1}};
    struct entry entry = {.kind = ENTRY_DATA};
    change_body_begin(&body, 1);
    change_body_add(&body, &change);
    save_u64(entry.txid, txid);
    save_u64(entry.writer, writer);
    entry.body = bytes_span(&body);
    entry_encode(&entry, &record);
    return judge_add(&judge, ticket, judge.applied, bytes_span(&record));
}

static void check_copy(uint64_t ticket, const char *tag, uint64_t txid, uint64_t writer)
{
    CHECK(try_copy(ticket, tag, txid, writer));
}

static void check_put(uint64_t ticket, const char *tag)
{
    check_copy(ticket, tag, ticket, 0);
}

/* How many requests go out now. */
static uint32_t take_calls(uint64_t now_ms)
{
    uint32_t count = 0;
    while (count < COUNT_OF(calls) && judge_next_call(&judge, now_ms, &calls[count]))
        count++;
    return count;
}

static void reply(uint32_t call, enum judge_reply reply, const char *text)
{
    judge_on_reply(&judge, &calls[call], reply, SPAN_TEXT(text), 0);
}

static int tear_down(void **state)
{
    judge_close(&judge);
    table = (struct validators){0};
    return 0;
}

TEST(only_those_that_match_are_asked)
{
    add("all", "", 0);
    add("coke", "coke/*", 0);
    check_put(1, "other");
    check_put(2, "coke/a");
    CHECK(take_calls(0) == 3);
    CHECK(calls[0].ticket == 1 && calls[0].validator == 0 && calls[2].validator == 1);
}

TEST(a_put_waits_while_the_last_of_64_validators_is_busy)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < VALIDATORS_MAX; i++) {
        const char name[] = {'v', (char)('0' + i / 10), (char)('0' + i % 10), '\0'};
        add(name, name, 0);
    }
    for (uint64_t ticket = 1; ticket <= JUDGE_CALLS_MAX + 1; ticket++) {
        check_put(ticket, "v63");
        count += take_calls(0);
    }
    CHECK_NUMBER(count, JUDGE_CALLS_MAX);
}

TEST(one_refusal_is_enough_and_says_why)
{
    add("a", "", 0);
    add("b", "", 0);
    check_put(1, "x");
    CHECK(take_calls(0) == 2 && !judge_next_verdict(&judge, &verdict));
    reply(1, REPLY_REFUSES, "too\nlow\x9b \xc2\x9b");
    CHECK(judge_next_verdict(&judge, &verdict) && verdict.err == ERR_REJECTED);
    CHECK(strcmp(verdict.detail, "validator b: too low") == 0);
    reply(0, REPLY_ACCEPTS, "");
    CHECK(!judge_next_verdict(&judge, &verdict));
}

TEST(of_two_validators_the_stricter_reply_counts_in_either_order)
{
    static const enum err errors[3][3] = {
        [REPLY_ACCEPTS] = {ERR_NONE, ERR_REJECTED, ERR_NONE},
        [REPLY_REFUSES] = {ERR_REJECTED, ERR_REJECTED, ERR_REJECTED},
        [REPLY_FAILED] = {ERR_VALIDATOR, ERR_REJECTED, ERR_VALIDATOR}};
    for (uint32_t i = 0; i < 3 * 3 * 2; i++) {
        const enum judge_reply replies[] = {i / 6, i / 2 % 3};
        uint32_t first = i % 2;
        tear_down(NULL);
        add("a", "", 0);
        add("b", "", VALIDATOR_FAILURE_ACCEPTS);
        check_put(1, "x");
        CHECK(take_calls(0) == 2);
        reply(first, replies[first], "");
        CHECK(replies[first] == REPLY_REFUSES || !judge_next_verdict(&judge, &verdict));
        reply(!first, replies[!first], "");
        CHECK(judge_next_verdict(&judge, &verdict));
        CHECK_NUMBER(verdict.err, errors[replies[0]][replies[1]]);
        CHECK(verdict.unchecked == (replies[0] == REPLY_FAILED || replies[1] == REPLY_FAILED));
    }
}

TEST(a_reply_from_before_a_new_table_is_not_taken_for_that_of_the_new_row)
{
    add("b", "", 0);
    check_put(1, "x");
    CHECK(take_calls(0) == 1);
    const struct judge_call late = calls[0];
    add("a", "", 0); /* takes the row of the other */
    CHECK(take_calls(0) == 2);
    judge_on_reply(&judge, &late, REPLY_ACCEPTS, SPAN_TEXT(""), 0);
    reply(1, REPLY_ACCEPTS, "");
    CHECK(!judge_next_verdict(&judge, &verdict));
}

TEST(puts_of_one_validator_keep_their_order_and_others_pass)
{
    add("coke", "coke", 0);
    add("pepsi", "pepsi", 0);
    check_put(1, "coke");
    check_put(2, "coke");
    check_put(3, "pepsi");
    CHECK(take_calls(0) == 3);
    reply(1, REPLY_ACCEPTS, "");
    reply(2, REPLY_ACCEPTS, "");
    CHECK(judge_next_verdict(&judge, &verdict) && verdict.ticket == 3);
    CHECK(!judge_next_verdict(&judge, &verdict));
    reply(0, REPLY_ACCEPTS, "");
    CHECK(judge_next_verdict(&judge, &verdict) && verdict.ticket == 1);
    CHECK(judge_next_verdict(&judge, &verdict) && verdict.ticket == 2 && verdict.err == ERR_NONE);
}

TEST(copies_of_a_put_share_one_verdict)
{
    add("a", "", 0);
    check_put(1, "x");
    check_put(2, "x"); /* another one with the same changes */
    CHECK(take_calls(0) == 2);
    check_copy(3, "x", 1, 0);
    check_copy(4, "x", 1, 0);
    CHECK(take_calls(0) == 0 && !judge_next_verdict(&judge, &verdict));
    reply(0, REPLY_REFUSES, "no");
    uint64_t tickets = 0;
    for (int i = 0; i < 3; i++) {
        CHECK(judge_next_verdict(&judge, &verdict) && verdict.err == ERR_REJECTED);
        CHECK(strcmp(verdict.detail, "validator a: no") == 0);
        tickets |= UINT64_C(1) << verdict.ticket;
    }
    CHECK(tickets == (1 << 1 | 1 << 3 | 1 << 4) && !judge_next_verdict(&judge, &verdict));
    check_copy(5, "x", 1, 0); /* nobody is asked about it any more */
    CHECK(take_calls(0) == 1);
}

TEST(a_put_of_another_writer_or_with_other_changes_is_no_copy)
{
    add("a", "", 0);
    check_copy(1, "x", 7, 1);
    check_copy(2, "x", 7, 2);
    check_copy(3, "y", 7, 1);
    CHECK(take_calls(0) == 3);
}

TEST(a_copy_that_needs_a_newer_table_is_judged_by_it)
{
    add("a", "", 0);
    check_put(1, "x");
    CHECK(take_calls(0) == 1);
    judge.applied++;
    check_copy(2, "x", 1, 0);
    judge.applied--;
    reply(0, REPLY_ACCEPTS, "");
    CHECK(judge_next_verdict(&judge, &verdict) && verdict.ticket == 1);
    CHECK(!judge_next_verdict(&judge, &verdict));
    judge_set_applied(&judge, judge.applied + 1);
    CHECK(take_calls(0) == 1 && calls[0].ticket == 2);
}

TEST(a_new_table_judges_all_that_wait)
{
    add("a", "", 0);
    check_put(1, "x");
    CHECK(take_calls(0) == 1);
    add("b", "", 0);
    reply(0, REPLY_ACCEPTS, ""); /* by the old table */
    CHECK(!judge_next_verdict(&judge, &verdict));
    CHECK(take_calls(0) == 2);
    reply(0, REPLY_ACCEPTS, "");
    reply(1, REPLY_ACCEPTS, "");
    CHECK(judge_next_verdict(&judge, &verdict) && verdict.index == judge.applied);
    check_put(2, "x");
    check_copy(3, "x", 2, 0);
    add("c", "", 0);
    CHECK(take_calls(0) == 3);
}

TEST(after_5_failures_nobody_waits_until_a_probe_is_answered)
{
    add("a", "", VALIDATOR_FAILURE_ACCEPTS);
    for (uint64_t i = 1; i <= JUDGE_FAILURES_DOWN; i++) {
        check_put(i, "x");
        CHECK(take_calls(0) == 1 && !calls[0].is_probe);
        reply(0, REPLY_FAILED, "");
        CHECK(judge_next_verdict(&judge, &verdict) && verdict.unchecked && verdict.err == ERR_NONE);
    }
    check_put(10, "x");
    CHECK(take_calls(0) == 0 && judge_next_verdict(&judge, &verdict) && verdict.unchecked);
    check_put(11, "x");
    CHECK(take_calls(JUDGE_PROBE_MS) == 1 && calls[0].is_probe);
    CHECK(judge_next_verdict(&judge, &verdict) && verdict.ticket == 11);
    reply(0, REPLY_REFUSES, ""); /* it replies again */
    check_put(12, "x");
    CHECK(take_calls(JUDGE_PROBE_MS) == 1 && !calls[0].is_probe);
}

TEST(a_failure_refuses_unless_the_validator_says_otherwise)
{
    add("a", "", 0);
    check_put(1, "x");
    CHECK(take_calls(0) == 1);
    reply(0, REPLY_FAILED, "");
    CHECK(judge_next_verdict(&judge, &verdict) && verdict.err == ERR_VALIDATOR);
}

TEST(the_reason_of_a_failure_is_given_also_while_the_validator_is_down)
{
    add("a", "", 0);
    for (uint64_t i = 1; i <= JUDGE_FAILURES_DOWN + 1; i++) {
        check_put(i, "x");
        CHECK(take_calls(0) == (i <= JUDGE_FAILURES_DOWN));
        if (i <= JUDGE_FAILURES_DOWN)
            reply(0, REPLY_FAILED, "no reply");
        CHECK(judge_next_verdict(&judge, &verdict));
        CHECK(strcmp(verdict.detail, "validator a is unavailable: no reply") == 0);
    }
}

TEST(a_put_waits_for_a_table_that_is_new_enough)
{
    SCOPED(bytes) record = {0};
    entry_encode(&(struct entry){.kind = ENTRY_DATA}, &record);
    CHECK(judge_add(&judge, 1, 7, bytes_span(&record)));
    CHECK(!judge_next_verdict(&judge, &verdict));
    judge_set_applied(&judge, 7);
    CHECK(judge_next_verdict(&judge, &verdict) && verdict.index == 7);
}

TEST(a_slow_validator_leaves_room_for_the_others)
{
    uint64_t ticket = 1;
    add("slow", "north", 0);
    while (try_copy(ticket, "north", ticket / 2, 0))
        ticket++;
    CHECK(judge.count == JUDGE_CHECKS_MAX / 2);
    add("fast", "south", 0); /* moves the row of the other */
    CHECK(!try_copy(ticket, "north", ticket, 0) && try_copy(ticket, "south", ticket, 0));
    CHECK(take_calls(0) > 0);
    reply(0, REPLY_ACCEPTS, "");
    CHECK(judge_next_verdict(&judge, &verdict));
    CHECK(judge.states[0].waiting == 1 && judge.states[1].waiting == JUDGE_CHECKS_MAX / 2 - 1);
    judge_forget_all(&judge);
    CHECK(judge.bytes == 0 && judge.states[1].waiting_bytes == 0);
}

/* ---- several writers ------------------------------------------------------------------------- */

enum { GOOD = 1000000, BAD = 1 };

static void queue_puts(uint64_t writer, uint32_t count)
{
    static uint64_t ticket;
    for (uint32_t i = 0; i < count; i++, ticket++)
        check_copy(ticket + 1, "x", ticket, writer);
}

/* Sends one put, and answers its request, if there is one. Returns true if the put has waited. */
static bool is_asked(uint64_t writer, enum judge_reply answer, uint64_t now_ms)
{
    queue_puts(writer, 1);
    bool has_call = take_calls(now_ms) == 1, has_waited = !judge_next_verdict(&judge, &verdict);
    if (has_call)
        judge_on_reply(&judge, &calls[0], answer, SPAN_TEXT(""), now_ms);
    CHECK(!has_waited || judge_next_verdict(&judge, &verdict));
    return has_waited;
}

static void bring_down(uint64_t writer)
{
    for (uint32_t i = 0; i < JUDGE_FAILURES_DOWN; i++)
        CHECK(is_asked(writer, REPLY_FAILED, 0));
}

TEST(the_failures_of_one_writer_bring_a_validator_down_only_for_it)
{
    add("a", "", 0);
    bring_down(BAD);
    CHECK(judge_is_down(&judge.states[0]));
    CHECK(is_asked(GOOD, REPLY_ACCEPTS, 0) && verdict.err == ERR_NONE);
    for (uint64_t probe = 1; probe <= 100; probe++) {
        CHECK(!is_asked(BAD, REPLY_FAILED, probe * JUDGE_PROBE_MS) && verdict.err == ERR_VALIDATOR);
        CHECK(!is_asked(BAD, REPLY_FAILED, probe * JUDGE_PROBE_MS));
    }
    CHECK_NUMBER(judge.states[0].failed, JUDGE_FAILURES_DOWN + 100);
    CHECK(is_asked(GOOD, REPLY_ACCEPTS, 100 * JUDGE_PROBE_MS));
    CHECK(is_asked(BAD, REPLY_ACCEPTS, 101 * JUDGE_PROBE_MS + JUDGE_FORGET_MS));
}

TEST(a_writer_cannot_skip_a_validator_that_replies_to_others)
{
    add("a", "", VALIDATOR_FAILURE_ACCEPTS);
    for (uint32_t i = 0; i < 100; i++)
        CHECK(is_asked(BAD, REPLY_FAILED, 0) && is_asked(GOOD, REPLY_ACCEPTS, 0));
    CHECK(is_asked(BAD, REPLY_REFUSES, 0) && verdict.err == ERR_REJECTED);
}

TEST(an_outage_is_noticed_by_a_writer_that_has_failed_before)
{
    add("a", "", VALIDATOR_FAILURE_ACCEPTS);
    bring_down(BAD);
    CHECK(is_asked(GOOD, REPLY_ACCEPTS, 0));
    bring_down(BAD);
    CHECK(judge_is_down(&judge.states[0]) && !is_asked(BAD, REPLY_FAILED, 0));
}

TEST(no_number_of_failing_writers_switches_off_the_validation_of_another)
{
    add("a", "", VALIDATOR_FAILURE_ACCEPTS);
    CHECK(is_asked(GOOD, REPLY_ACCEPTS, 0));
    for (uint64_t writer = BAD; writer < BAD + 2000; writer++)
        CHECK(is_asked(writer, REPLY_FAILED, 0));
    CHECK(is_asked(GOOD, REPLY_REFUSES, 0) && verdict.err == ERR_REJECTED);
}

TEST(in_an_outage_each_writer_waits_once_and_probes_are_few)
{
    add("a", "", 0);
    for (uint64_t writer = 0; writer < 2000; writer++)
        CHECK(is_asked(writer, REPLY_FAILED, 0));
    CHECK(calls[0].is_probe);
    for (uint64_t writer = 0; writer < 2000; writer++)
        CHECK(!is_asked(writer, REPLY_FAILED, JUDGE_PROBE_MS + writer));
    CHECK(judge.states[0].asked == 2000 + 2000 / JUDGE_PROBE_GAP_MS);
}

TEST(in_an_outage_no_put_waits_for_a_free_request)
{
    uint32_t failed = 0;
    add("a", "", 0);
    for (uint64_t writer = BAD; writer < BAD + 4; writer++)
        bring_down(writer);
    for (uint64_t writer = GOOD; writer < GOOD + 2000; writer++)
        queue_puts(writer, 1);
    CHECK_NUMBER(take_calls(0), JUDGE_CALLS_MAX);
    while (judge_next_verdict(&judge, &verdict))
        failed += verdict.err == ERR_VALIDATOR;
    CHECK_NUMBER(failed, 2000 - JUDGE_CALLS_MAX);
}

TEST(a_writer_with_slow_puts_holds_neither_the_requests_nor_the_verdicts_of_another)
{
    add("a", "", 0);
    queue_puts(BAD, 200);
    CHECK_NUMBER(take_calls(0), JUDGE_CALLS_MAX);
    queue_puts(GOOD, 1);
    reply(1, REPLY_ACCEPTS, "");
    CHECK(take_calls(0) == 1 && calls[0].writer != calls[1].writer);
    reply(0, REPLY_ACCEPTS, "");
    CHECK(judge_next_verdict(&judge, &verdict) && verdict.ticket == calls[0].ticket);
    CHECK(!judge_next_verdict(&judge, &verdict));
}

TEST(a_writer_whose_last_request_failed_gets_half_of_the_requests)
{
    add("a", "", 0);
    CHECK(is_asked(BAD, REPLY_FAILED, 0));
    queue_puts(BAD, 200);
    CHECK_NUMBER(2 * take_calls(0), JUDGE_CALLS_MAX);
}

TEST(the_hanging_probes_of_many_writers_leave_half_of_the_requests)
{
    add("a", "", 0);
    for (uint64_t writer = BAD; writer < BAD + 100; writer++) {
        bring_down(writer);
        CHECK(is_asked(GOOD, REPLY_ACCEPTS, 0));
    }
    for (uint64_t writer = BAD; writer < BAD + 100; writer++)
        queue_puts(writer, 1);
    CHECK_NUMBER(2 * take_calls(JUDGE_PROBE_MS), JUDGE_CALLS_MAX);
}

TEST(a_writer_leaves_room_for_others_at_its_validator)
{
    add("a", "", 0);
    queue_puts(BAD, JUDGE_CHECKS_MAX / 2);
    CHECK(!try_copy(0, "x", 0, BAD));
    queue_puts(GOOD, 1000);
}

TEST(only_idle_writers_are_forgotten)
{
    add("a", "", 0);
    queue_puts(BAD, 1);
    CHECK(take_calls(0) == 1);
    const struct judge_call late = calls[0];
    judge_forget_all(&judge);
    for (uint64_t writer = GOOD; writer < GOOD + 2 * JUDGE_WRITERS_KEPT; writer++)
        CHECK(is_asked(writer, REPLY_ACCEPTS, 0));
    CHECK_NUMBER(judge.writers.count, JUDGE_WRITERS_KEPT);
    CHECK(hash_table_oldest(&judge.writers) == late.writer);
}

TEST_MAIN_FIXTURE(NULL, tear_down)
