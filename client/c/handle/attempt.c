/* attempt.c - retries and outcomes; see attempt.h. */
#include "client/c/handle/attempt.h"

enum { PAUSE_MS = 20, PAUSE_MAX_MS = 500 };

/* How long a write that missed its end without a reply is asked about: as an election may take. */
enum { SETTLE_MS = 1000 };

static uint64_t bit_of(const struct attempt *attempt, uint32_t send)
{
    bool tracked = send > attempt->settled && send - attempt->settled <= ATTEMPT_TRACKED_MAX;
    return tracked ? (uint64_t)1 << (send - attempt->settled - 1) : 0;
}

/* All sends after `settled`, as bits. */
static uint64_t sent_bits(const struct attempt *attempt)
{
    uint32_t sent = attempt->count - attempt->settled;
    return sent >= ATTEMPT_TRACKED_MAX ? ~(uint64_t)0 : ((uint64_t)1 << sent) - 1;
}

static void note_refused(struct attempt *attempt, uint32_t send)
{
    attempt->refused |= bit_of(attempt, send);
    if (attempt->count - attempt->settled <= ATTEMPT_TRACKED_MAX &&
        attempt->refused == sent_bits(attempt)) {
        attempt->settled = attempt->count;
        attempt->refused = 0;
    }
}

bool attempt_is_open(const struct attempt *attempt)
{
    if (!attempt->is_write)
        return false;
    return attempt->stays_open || attempt->count - attempt->settled > ATTEMPT_TRACKED_MAX ||
           attempt->refused != sent_bits(attempt);
}

static void fail(struct attempt *attempt, enum err error, enum err_outcome outcome)
{
    attempt->state = ATTEMPT_FAILED;
    attempt->error = error;
    attempt->outcome = outcome;
}

/* An error that a node returned says more than "timeout". */
static void give_up(struct attempt *attempt)
{
    enum err error = attempt->has_error ? attempt->error : ERR_TIMEOUT;
    attempt_fail(attempt, attempt_is_open(attempt) ? ERR_OPEN : error);
}

static uint64_t pause_ms(struct attempt *attempt, uint64_t asked_ms, uint32_t jitter)
{
    uint32_t doublings = attempt->pauses < 5 ? attempt->pauses : 5;
    uint64_t own = (uint64_t)PAUSE_MS << doublings;
    if (own > PAUSE_MAX_MS)
        own = PAUSE_MAX_MS;
    attempt->pauses++;
    uint64_t pause = asked_ms > 0 ? asked_ms : own;
    return pause + jitter % (pause / 4 + 1);
}

void attempt_begin(struct attempt *attempt, bool is_write, uint64_t now_ms, uint64_t timeout_ms)
{
    *attempt = (struct attempt){
        .state = ATTEMPT_READY,
        .is_write = is_write,
        .deadline_ms = now_ms + timeout_ms,
    };
}

void attempt_assume_sent(struct attempt *attempt)
{
    attempt->stays_open = true;
}

void attempt_set_end(struct attempt *attempt, uint64_t end_ms, uint64_t reply_ms)
{
    attempt->counts_silence = false;
    attempt->end_ms = end_ms;
    attempt->reply_ms = reply_ms;
    if (attempt->deadline_ms > end_ms + reply_ms + SETTLE_MS)
        attempt->deadline_ms = end_ms + reply_ms + SETTLE_MS;
}

void attempt_sent(struct attempt *attempt, uint64_t now_ms, uint64_t patience_ms)
{
    attempt->state = ATTEMPT_SENT;
    attempt->count++;
    attempt->held_ms = 0;
    attempt->is_late = now_ms >= attempt->deadline_ms;
    attempt->other_node = attempt->same_node = false;
    attempt->due_ms = now_ms + patience_ms;
    if (now_ms < attempt->end_ms)
        attempt->due_ms = attempt->end_ms + attempt->reply_ms;
}

uint64_t attempt_deadline_ms(const struct attempt *attempt)
{
    bool is_held = attempt->state == ATTEMPT_SENT && attempt->held_ms > attempt->deadline_ms;
    return is_held ? attempt->held_ms : attempt->deadline_ms;
}

uint64_t attempt_limit_ms(const struct attempt *attempt)
{
    uint64_t due_ms = attempt->state == ATTEMPT_SENT ? attempt->due_ms : UINT64_MAX;
    uint64_t deadline_ms = attempt_deadline_ms(attempt);
    return attempt->counts_silence && deadline_ms < due_ms ? deadline_ms : due_ms;
}

void attempt_hold(struct attempt *attempt, uint64_t until_ms)
{
    uint64_t limit_ms = attempt_limit_ms(attempt);
    if (until_ms <= limit_ms)
        return;
    bool is_repeated = attempt->is_write && attempt->was_in_vain && attempt->state == ATTEMPT_SENT;
    if (attempt->counts_silence && !is_repeated)
        attempt->deadline_ms += until_ms - limit_ms;
    else if (attempt->counts_silence && !attempt->is_late)
        attempt->held_ms = until_ms;
    if (attempt->state == ATTEMPT_SENT && attempt->due_ms < until_ms)
        attempt->due_ms = until_ms;
}

void attempt_on_reply(struct attempt *attempt)
{
    attempt->state = ATTEMPT_DONE;
    attempt->error = ERR_NONE;
}

/* A retry cannot help. But another send of the write may still succeed, unless the refusal is final
 * for its txid. */
static void refuse(struct attempt *attempt, const struct attempt_refusal *refusal)
{
    if (!attempt->is_write || refusal->outcome == ERR_OUTCOME_FINAL)
        fail(attempt, refusal->error, refusal->outcome);
    else
        attempt_fail(attempt, refusal->error);
}

/* The node gave up the write at its end, but another send may still be done: the next reply settles
 * it, since a late send makes the log say what became of the write. */
static bool is_unsettled(const struct attempt *attempt, const struct attempt_refusal *refusal)
{
    return refusal->error == ERR_ABORTED && refusal->outcome == ERR_OUTCOME_NONE &&
           attempt_is_open(attempt);
}

void attempt_refused(struct attempt *attempt, uint32_t send, const struct attempt_refusal *refusal,
                     uint64_t now_ms, uint32_t jitter)
{
    if (attempt->state == ATTEMPT_DONE || attempt->state == ATTEMPT_FAILED)
        return;
    if (refusal->outcome == ERR_OUTCOME_OPEN)
        attempt->stays_open = true;
    else
        note_refused(attempt, send);
    attempt->error = refusal->error;
    attempt->has_error = attempt->was_in_vain = true;
    if (!refusal->retryable && !is_unsettled(attempt, refusal)) {
        refuse(attempt, refusal);
        return;
    }
    if (send != attempt->count || attempt->state != ATTEMPT_SENT)
        return; /* an earlier send; the last one may still succeed */
    attempt->state = ATTEMPT_PAUSED;
    attempt->same_node = refusal->error == ERR_QUOTA; /* that node reserves a time for the retry */
    attempt->other_node = refusal->error != ERR_BUSY && refusal->error != ERR_QUOTA;
    attempt->due_ms =
        now_ms + (attempt->same_node ? refusal->retry_after_ms
                                     : pause_ms(attempt, refusal->retry_after_ms, jitter));
}

bool attempt_skip_futile_wait(struct attempt *attempt)
{
    enum { REPLY_MS = 100 }; /* a later send would leave the outcome unknown */
    bool is_futile = attempt->state == ATTEMPT_PAUSED && attempt->error == ERR_QUOTA &&
                     attempt->settled == attempt->count &&
                     attempt->due_ms + REPLY_MS >= attempt->deadline_ms;
    if (is_futile)
        attempt_fail(attempt, ERR_QUOTA);
    return is_futile;
}

void attempt_rename(struct attempt *attempt, uint64_t due_ms)
{
    attempt->former = attempt->settled = attempt->count;
    attempt->refused = 0;
    attempt->stays_open = false;
    attempt->error = ERR_DENIED;
    attempt->has_error = true;
    attempt->state = ATTEMPT_PAUSED;
    attempt->due_ms = due_ms;
}

void attempt_repeat(struct attempt *attempt)
{
    attempt->state = ATTEMPT_READY;
    attempt->same_node = true;
}

void attempt_lost(struct attempt *attempt)
{
    if (attempt->state != ATTEMPT_SENT)
        return;
    attempt->state = ATTEMPT_READY;
    attempt->other_node = true;
}

void attempt_tick(struct attempt *attempt, uint64_t now_ms)
{
    if (attempt->state == ATTEMPT_DONE || attempt->state == ATTEMPT_FAILED)
        return;
    if (now_ms >= attempt_deadline_ms(attempt)) {
        give_up(attempt);
    } else if (attempt->end_ms != 0 && now_ms >= attempt->end_ms &&
               attempt->state != ATTEMPT_SENT && !attempt_is_open(attempt)) {
        fail(attempt, ERR_ABORTED, ERR_OUTCOME_NONE);
    } else if (attempt->state == ATTEMPT_SENT && now_ms >= attempt->due_ms) {
        attempt->state = ATTEMPT_READY;
        attempt->other_node = attempt->was_in_vain = true;
        attempt->has_error = false; /* older than this timeout */
    } else if (attempt->state == ATTEMPT_PAUSED && now_ms >= attempt->due_ms) {
        attempt->state = ATTEMPT_READY;
    }
}

void attempt_fail(struct attempt *attempt, enum err error)
{
    fail(attempt, error, attempt_is_open(attempt) ? ERR_OUTCOME_OPEN : ERR_OUTCOME_NONE);
}

void attempt_cancel(struct attempt *attempt)
{
    if (attempt->state == ATTEMPT_DONE || attempt->state == ATTEMPT_FAILED)
        return;
    attempt_fail(attempt, attempt_is_open(attempt) ? ERR_OPEN : ERR_CLOSED);
}
