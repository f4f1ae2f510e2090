/* attempt_test.c - retries, and what may be said about a write. */
#include "client/c/handle/attempt.h"

#include "tests/kit/test.h"

static const struct attempt_refusal no_leader = {ERR_NO_LEADER, true, ERR_OUTCOME_NONE, 40};
static const struct attempt_refusal open_answer = {ERR_OPEN, true, ERR_OUTCOME_OPEN, 0};
static const struct attempt_refusal bad_request = {ERR_BAD_REQUEST, false, ERR_OUTCOME_NONE, 0};
static const struct attempt_refusal reused = {ERR_TXID_REUSED, false, ERR_OUTCOME_FINAL, 0};
static const struct attempt_refusal expired = {ERR_OUTCOME_EXPIRED, false, ERR_OUTCOME_OPEN, 0};

static struct attempt a_write(void)
{
    struct attempt attempt;
    attempt_begin(&attempt, true, 1000, 30000);
    return attempt;
}

TEST(silence_asks_another_node_under_the_same_name)
{
    struct attempt attempt = a_write();
    attempt_sent(&attempt, 1000, 1500);
    attempt_tick(&attempt, 2499);
    CHECK(attempt.state == ATTEMPT_SENT);
    attempt_tick(&attempt, 2500);
    CHECK(attempt.state == ATTEMPT_READY);
    CHECK(attempt.other_node);
    CHECK(attempt.count == 1);
}

TEST(a_refusal_of_the_only_send_is_not_done)
{
    struct attempt attempt = a_write();
    attempt_sent(&attempt, 1000, 1500);
    attempt_refused(&attempt, 1, &bad_request, 1001, 0);
    CHECK(attempt.state == ATTEMPT_FAILED);
    CHECK(attempt.error == ERR_BAD_REQUEST);
    CHECK(attempt.outcome == ERR_OUTCOME_NONE);
}

TEST(a_refusal_after_an_unanswered_send_stays_open)
{
    struct attempt attempt = a_write();
    attempt_sent(&attempt, 1000, 1500);
    attempt_tick(&attempt, 2500);
    attempt_sent(&attempt, 2500, 1500);
    attempt_refused(&attempt, 2, &bad_request, 2501, 0);
    CHECK(attempt.state == ATTEMPT_FAILED);
    CHECK(attempt.outcome == ERR_OUTCOME_OPEN);
}

TEST(a_late_refusal_of_the_first_send_settles_it)
{
    struct attempt attempt = a_write();
    attempt_sent(&attempt, 1000, 1500);
    attempt_tick(&attempt, 2500);
    attempt_sent(&attempt, 2500, 1500);
    attempt_refused(&attempt, 1, &no_leader, 2501, 0);
    CHECK(attempt.state == ATTEMPT_SENT); /* the second one goes on */
    attempt_refused(&attempt, 2, &bad_request, 2502, 0);
    CHECK(attempt.outcome == ERR_OUTCOME_NONE);
}

/* What the call before has sent is not known: only a final word settles a name that was used. */
TEST(a_name_from_an_earlier_call_stays_open)
{
    struct attempt attempt = a_write();
    attempt_assume_sent(&attempt);
    CHECK(attempt_is_open(&attempt));
    attempt_sent(&attempt, 1000, 1500);
    attempt_refused(&attempt, 1, &no_leader, 1001, 0);
    attempt_tick(&attempt, 31000);
    CHECK(attempt.state == ATTEMPT_FAILED && attempt.outcome == ERR_OUTCOME_OPEN);
    attempt = a_write();
    attempt_assume_sent(&attempt);
    attempt_sent(&attempt, 1000, 1500);
    attempt_refused(&attempt, 1, &reused, 1001, 0);
    CHECK(attempt.outcome == ERR_OUTCOME_FINAL);
}

TEST(a_final_refusal_settles_every_send)
{
    struct attempt attempt = a_write();
    attempt_sent(&attempt, 1000, 1500);
    attempt_tick(&attempt, 2500);
    attempt_sent(&attempt, 2500, 1500);
    attempt_refused(&attempt, 2, &reused, 2501, 0);
    CHECK(attempt.outcome == ERR_OUTCOME_FINAL);
    CHECK(attempt.error == ERR_TXID_REUSED);
}

TEST(open_is_asked_again_and_never_forgotten)
{
    struct attempt attempt = a_write();
    attempt_sent(&attempt, 1000, 1500);
    attempt_refused(&attempt, 1, &open_answer, 1100, 0);
    CHECK(attempt.state == ATTEMPT_PAUSED);
    attempt_tick(&attempt, 2000);
    CHECK(attempt.state == ATTEMPT_READY);
    attempt_sent(&attempt, 2000, 1500);
    attempt_refused(&attempt, 2, &bad_request, 2001, 0);
    CHECK(attempt.outcome == ERR_OUTCOME_OPEN);
}

TEST(an_expired_outcome_is_open)
{
    struct attempt attempt = a_write();
    attempt_sent(&attempt, 1000, 1500);
    attempt_refused(&attempt, 1, &expired, 1100, 0);
    CHECK(attempt.state == ATTEMPT_FAILED);
    CHECK(attempt.error == ERR_OUTCOME_EXPIRED);
    CHECK(attempt.outcome == ERR_OUTCOME_OPEN);
}

TEST(a_pause_is_what_the_server_asked_for)
{
    struct attempt attempt = a_write();
    attempt_sent(&attempt, 1000, 1500);
    attempt_refused(&attempt, 1, &no_leader, 1000, 0);
    attempt_tick(&attempt, 1039);
    CHECK(attempt.state == ATTEMPT_PAUSED);
    attempt_tick(&attempt, 1040);
    CHECK(attempt.state == ATTEMPT_READY);
    CHECK(attempt.other_node);
}

TEST(the_deadline_tells_what_the_server_said_last)
{
    struct attempt attempt = a_write();
    attempt_sent(&attempt, 1000, 1500);
    attempt_refused(&attempt, 1, &no_leader, 1000, 0);
    attempt_tick(&attempt, 31000);
    CHECK(attempt.state == ATTEMPT_FAILED);
    CHECK(attempt.error == ERR_NO_LEADER);
    CHECK(attempt.outcome == ERR_OUTCOME_NONE);
}

TEST(the_deadline_of_a_send_without_answer_is_open)
{
    struct attempt attempt = a_write();
    attempt_sent(&attempt, 1000, 60000);
    attempt_tick(&attempt, 31000);
    CHECK(attempt.error == ERR_OPEN);
    CHECK(attempt.outcome == ERR_OUTCOME_OPEN);
}

TEST(what_was_never_sent_was_not_done)
{
    struct attempt attempt = a_write();
    attempt_tick(&attempt, 31000);
    CHECK(attempt.error == ERR_TIMEOUT);
    CHECK(attempt.outcome == ERR_OUTCOME_NONE);
}

TEST(cancelling_does_not_undo_a_send)
{
    struct attempt attempt = a_write();
    attempt_cancel(&attempt);
    CHECK(attempt.outcome == ERR_OUTCOME_NONE);
    attempt = a_write();
    attempt_sent(&attempt, 1000, 1500);
    attempt_cancel(&attempt);
    CHECK(attempt.outcome == ERR_OUTCOME_OPEN);
}

/* Whose key went from the list between two sends does not know what the first one did. */
TEST(who_is_let_in_no_more_knows_nothing_of_earlier_sends)
{
    struct attempt attempt = a_write();
    attempt_fail(&attempt, ERR_DENIED);
    CHECK(attempt.error == ERR_DENIED && attempt.outcome == ERR_OUTCOME_NONE);
    attempt = a_write();
    attempt_sent(&attempt, 1000, 1500);
    attempt_fail(&attempt, ERR_DENIED);
    CHECK(attempt.state == ATTEMPT_FAILED && attempt.outcome == ERR_OUTCOME_OPEN);
}

TEST(a_lost_connection_is_not_an_answer)
{
    struct attempt attempt = a_write();
    attempt_sent(&attempt, 1000, 1500);
    attempt_lost(&attempt);
    CHECK(attempt.state == ATTEMPT_READY);
    CHECK(attempt_is_open(&attempt));
}

/* One that was never answered, and more behind it than are tracked. */
TEST(more_sends_than_are_tracked_stay_open)
{
    struct attempt attempt = a_write();
    attempt_sent(&attempt, 1000, 1500);
    attempt_tick(&attempt, 2500);
    for (uint32_t send = 2; send <= 3 * ATTEMPT_TRACKED_MAX; send++) {
        attempt_sent(&attempt, 2500, 1500);
        attempt_refused(&attempt, send, &no_leader, 2500, 0);
        attempt_tick(&attempt, 3000);
        CHECK(attempt_is_open(&attempt));
    }
    attempt_refused(&attempt, 1, &no_leader, 3000, 0); /* too late to be told apart */
    CHECK(attempt_is_open(&attempt));
}

/* However often: a server may say for half a minute that nothing comes in. */
TEST(what_every_server_refused_is_not_open)
{
    struct attempt attempt = a_write();
    for (uint32_t send = 1; send <= 3 * ATTEMPT_TRACKED_MAX; send++) {
        attempt_sent(&attempt, 1000, 1500);
        CHECK(attempt_is_open(&attempt));
        attempt_refused(&attempt, send, &no_leader, 1000, 0);
        CHECK(!attempt_is_open(&attempt));
        attempt_tick(&attempt, 2000);
    }
    attempt_sent(&attempt, 2000, 1500); /* this one nobody answers; what was settled stays so */
    attempt_refused(&attempt, 1, &no_leader, 2000, 0);
    CHECK(attempt_is_open(&attempt));
    attempt_refused(&attempt, attempt.count, &no_leader, 2000, 0);
    CHECK(!attempt_is_open(&attempt));
}

/* Each node counts for itself: who went elsewhere would get around it. */
TEST(a_quota_is_waited_for_at_the_same_node)
{
    static const struct attempt_refusal quota = {ERR_QUOTA, true, ERR_OUTCOME_NONE, 200};
    struct attempt attempt = a_write();
    attempt_sent(&attempt, 1000, 1500);
    attempt_refused(&attempt, 1, &quota, 1001, 49); /* to the millisecond: it is its turn */
    CHECK(attempt.state == ATTEMPT_PAUSED && attempt.same_node && attempt.due_ms == 1201);
    attempt_tick(&attempt, 31000);
    CHECK(attempt.state == ATTEMPT_FAILED && attempt.error == ERR_QUOTA);
    CHECK(attempt.outcome == ERR_OUTCOME_NONE);
}

TEST(a_wait_for_a_quota_is_futile_only_if_every_send_was_rejected)
{
    static const struct attempt_refusal soon = {ERR_QUOTA, true, ERR_OUTCOME_NONE, 200};
    static const struct attempt_refusal late = {ERR_QUOTA, true, ERR_OUTCOME_NONE, 30000};
    struct attempt attempt = a_write(), unanswered = a_write();
    attempt_sent(&attempt, 1000, 1500);
    attempt_refused(&attempt, 1, &soon, 1001, 0);
    CHECK(!attempt_skip_futile_wait(&attempt));
    attempt_sent(&attempt, 1201, 1500);
    attempt_refused(&attempt, 2, &late, 1202, 0);
    CHECK(attempt_skip_futile_wait(&attempt));
    CHECK(attempt.state == ATTEMPT_FAILED && attempt.outcome == ERR_OUTCOME_NONE);
    attempt_sent(&unanswered, 1000, 1500);
    attempt_sent(&unanswered, 2500, 1500);
    attempt_refused(&unanswered, 2, &late, 2501, 0);
    CHECK(!attempt_skip_futile_wait(&unanswered));
}

static const struct attempt_refusal aborted = {ERR_ABORTED, false, ERR_OUTCOME_NONE, 0};
static const struct attempt_refusal never = {ERR_ABORTED, false, ERR_OUTCOME_FINAL, 0};

TEST(one_node_is_asked_until_the_write_has_ended)
{
    struct attempt attempt = a_write();
    attempt_set_end(&attempt, 6000, 500);
    attempt_sent(&attempt, 1000, 1500);
    attempt_tick(&attempt, 6499);
    CHECK(attempt.state == ATTEMPT_SENT);
    attempt_refused(&attempt, 1, &aborted, 6499, 0);
    CHECK(attempt.state == ATTEMPT_FAILED && attempt.outcome == ERR_OUTCOME_NONE);
}

TEST(an_aborted_send_says_nothing_of_another_one)
{
    struct attempt attempt = a_write();
    attempt_set_end(&attempt, 3000, 500);
    attempt_sent(&attempt, 1000, 1500);
    attempt_lost(&attempt);
    attempt_sent(&attempt, 1100, 1500);
    attempt_refused(&attempt, 2, &aborted, 3000, 0);
    CHECK(attempt.state == ATTEMPT_PAUSED); /* to be asked again, until it is final */
    attempt_tick(&attempt, 4000);
    attempt_sent(&attempt, 4000, 1500);
    CHECK(attempt.due_ms == 5500);
    attempt_refused(&attempt, 3, &never, 4001, 0);
    CHECK(attempt.state == ATTEMPT_FAILED && attempt.error == ERR_ABORTED &&
          attempt.outcome == ERR_OUTCOME_FINAL);
}

TEST(a_write_without_a_reply_is_open_soon_after_its_end)
{
    struct attempt attempt;
    attempt_begin(&attempt, true, 1000, 30000);
    attempt_set_end(&attempt, 3000, 500);
    attempt_sent(&attempt, 1000, 1500);
    attempt_tick(&attempt, 3500);
    CHECK(attempt.state == ATTEMPT_READY); /* another node is asked what became of it */
    attempt_sent(&attempt, 3500, 1500);
    attempt_tick(&attempt, 4499);
    CHECK(attempt.state == ATTEMPT_SENT);
    attempt_tick(&attempt, 4500);
    CHECK(attempt.state == ATTEMPT_FAILED && attempt.error == ERR_OPEN &&
          attempt.outcome == ERR_OUTCOME_OPEN);
}

TEST(what_is_not_under_way_ends_with_the_write)
{
    struct attempt attempt = a_write();
    attempt_set_end(&attempt, 3000, 500);
    attempt_sent(&attempt, 2900, 1500);
    attempt_refused(&attempt, 1, &no_leader, 2990, 0);
    attempt_tick(&attempt, 2999);
    CHECK(attempt.state == ATTEMPT_PAUSED);
    attempt_tick(&attempt, 3000);
    CHECK(attempt.state == ATTEMPT_FAILED && attempt.error == ERR_ABORTED &&
          attempt.outcome == ERR_OUTCOME_NONE);
    attempt = a_write();
    attempt_set_end(&attempt, 3000, 500);
    attempt_sent(&attempt, 2900, 1500);
    attempt_lost(&attempt); /* but the node may have it */
    attempt_tick(&attempt, 3000);
    CHECK(attempt.state == ATTEMPT_READY);
}

TEST(with_another_identity_earlier_sends_count_no_more)
{
    struct attempt attempt = a_write();
    attempt_sent(&attempt, 1000, 1500);
    attempt_tick(&attempt, 2500);
    attempt_sent(&attempt, 2500, 1500); /* the first one has no reply */
    attempt_rename(&attempt, 2700);
    CHECK(attempt.former == 2 && !attempt_is_open(&attempt));
    attempt_tick(&attempt, 2699);
    CHECK(attempt.state == ATTEMPT_PAUSED);
    attempt_tick(&attempt, 2700);
    CHECK(attempt.state == ATTEMPT_READY);
    attempt_sent(&attempt, 2700, 1500);
    CHECK(attempt_is_open(&attempt));
}

TEST(progress_postpones_a_retry_but_not_a_timeout_that_was_set)
{
    struct attempt attempt;
    attempt_begin(&attempt, true, 0, 5000);
    attempt_sent(&attempt, 0, 1500);
    attempt_hold(&attempt, 9000);
    attempt_tick(&attempt, 4999);
    CHECK(attempt.state == ATTEMPT_SENT);
    attempt_tick(&attempt, 5000);
    CHECK(attempt.state == ATTEMPT_FAILED && attempt.outcome == ERR_OUTCOME_OPEN);
}

TEST(the_default_timeout_counts_only_the_time_without_progress)
{
    struct attempt attempt;
    attempt_begin(&attempt, false, 0, 5000);
    attempt.counts_silence = true;
    attempt_sent(&attempt, 0, 1500);
    attempt_hold(&attempt, 61500);
    attempt_tick(&attempt, 64999);
    CHECK(attempt.state == ATTEMPT_READY);
    attempt_tick(&attempt, 65000);
    CHECK(attempt.state == ATTEMPT_FAILED && attempt.error == ERR_TIMEOUT);
}

/* Returns when a write fails whose copies each move for `upload_ms`, and lead to nothing. */
static uint64_t upload_in_vain(uint64_t upload_ms, bool is_refused)
{
    const struct attempt_refusal refusal = {.error = ERR_NO_LEADER, .retryable = true};
    struct attempt attempt;
    uint64_t now_ms = 0, sent_ms = 0;
    attempt_begin(&attempt, true, 0, 30000);
    attempt.counts_silence = true;
    for (; attempt.state != ATTEMPT_FAILED; now_ms += 100) {
        if (attempt.state == ATTEMPT_READY)
            attempt_sent(&attempt, sent_ms = now_ms, 1500);
        if (now_ms < sent_ms + upload_ms)
            attempt_hold(&attempt, now_ms + 1500);
        else if (is_refused && now_ms == sent_ms + upload_ms)
            attempt_refused(&attempt, attempt.count, &refusal, now_ms, 0);
        attempt_tick(&attempt, now_ms);
    }
    return now_ms;
}

TEST(to_upload_a_write_again_is_no_progress_but_a_moving_copy_may_finish)
{
    for (int is_refused = 0; is_refused < 2; is_refused++) {
        uint64_t failed_ms = upload_in_vain(8000, is_refused);
        CHECK(failed_ms > 37000 && failed_ms < 48000);
        CHECK(upload_in_vain(80000, is_refused) / 10000 == 16);
    }
}

TEST_MAIN()
