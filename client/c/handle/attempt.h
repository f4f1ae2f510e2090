/* attempt.h - the retries of one request, and what is known about its outcome.
 *
 * A write is sent again under the same txid. A node refuses one send, not the write: while any
 * other send has no definite reply, the outcome is open. To report "not done" for a write that is
 * done would be the worst of all errors (G7). Pure: no clock, no socket. */
#ifndef CLIENT_C_HANDLE_ATTEMPT_H
#define CLIENT_C_HANDLE_ATTEMPT_H

#include "common/err.h"

#include <stdint.h>

enum attempt_state {
    ATTEMPT_READY,  /* to be sent as soon as a node is ready */
    ATTEMPT_SENT,   /* waits for a reply until due_ms */
    ATTEMPT_PAUSED, /* will be sent again at due_ms */
    ATTEMPT_DONE,
    ATTEMPT_FAILED, /* for good: see error and outcome */
};

enum { ATTEMPT_TRACKED_MAX = 64 };

struct attempt {
    enum attempt_state state;
    bool is_write, other_node; /* other_node: the next send should go to another node */
    bool same_node;            /* the next send should go to the same node */
    bool counts_silence;       /* attempt_hold also moves the deadline */
    uint32_t count;            /* sends so far, numbered from 1 */
    uint64_t deadline_ms, due_ms;
    uint64_t end_ms;          /* a write that is not done by then never will be; 0: no end */
    uint64_t reply_ms;        /* how much later the reply may come */
    uint32_t settled;         /* all sends up to this one were refused and did nothing */
    uint64_t refused;         /* the same for later ones: a bit each */
    uint32_t former;          /* sends up to this one had another identity: no reply counts */
    bool stays_open;          /* a node replied "open": no refusal can change that */
    enum err error;           /* of the last refusal */
    bool has_error;           /* `error` is news: no send was left without a reply since */
    enum err_outcome outcome; /* of a failed write */
    uint32_t pauses;
    bool was_in_vain; /* a send was refused, or left without a reply */
    bool is_late;     /* the last send began after the deadline */
    uint64_t held_ms; /* the last send may outlast the deadline until then */
};

/* From a reply `failed`. */
struct attempt_refusal {
    enum err error;
    bool retryable;
    enum err_outcome outcome;
    uint64_t retry_after_ms;
};

void attempt_begin(struct attempt *attempt, bool is_write, uint64_t now_ms, uint64_t timeout_ms);

/* For a write that may have been sent earlier, by another call or process: only a final refusal
 * means that it was not done. */
void attempt_assume_sent(struct attempt *attempt);

/* A write with a deadline of its own, which is before that of the call. The reply may come so much
 * later. Without one, the outcome is open soon after that, though the call has time left: who gives
 * a write a deadline does not want to wait for a majority. */
void attempt_set_end(struct attempt *attempt, uint64_t end_ms, uint64_t reply_ms);

/* It was sent; `patience_ms` is the time for the reply. Until the end of the write, and a little
 * longer, only one node is asked: then its "not done" is certain. */
void attempt_sent(struct attempt *attempt, uint64_t now_ms, uint64_t patience_ms);

/* Returns when attempt_tick gives up, unless the request is held before then. */
uint64_t attempt_deadline_ms(const struct attempt *attempt);

/* Returns when a time limit expires that attempt_hold can move; UINT64_MAX if there is none. */
uint64_t attempt_limit_ms(const struct attempt *attempt);

/* The request is making progress: stops its clocks, so that no such limit expires before
 * `until_ms`. The time that was left until a later deadline is preserved, not renewed.
 * To upload a write again that was sent in vain is no progress: the deadline stays, and only the
 * copy that is moving may outlast it. */
void attempt_hold(struct attempt *attempt, uint64_t until_ms);

/* A reply to any of the sends that completes the request. */
void attempt_on_reply(struct attempt *attempt);

/* This send was refused. `jitter`, any number, spreads the retries of many clients. */
void attempt_refused(struct attempt *attempt, uint32_t send, const struct attempt_refusal *refusal,
                     uint64_t now_ms, uint32_t jitter);

/* Ends it if all sends were rejected and a quota delays the next one beyond the deadline. Returns
 * true if it did. */
bool attempt_skip_futile_wait(struct attempt *attempt);

/* The log has refused the identity of the write for good. It gets another one, and is sent again at
 * `due_ms`. */
void attempt_rename(struct attempt *attempt, uint64_t due_ms);

/* Sends a read to the same node again, immediately. */
void attempt_repeat(struct attempt *attempt);

/* The connection of the last send is lost: tries another node at once. */
void attempt_lost(struct attempt *attempt);

/* Handles timeouts and the end of pauses. */
void attempt_tick(struct attempt *attempt, uint64_t now_ms);

/* Ends it with this error. The outcome is open if a send may still take effect. */
void attempt_fail(struct attempt *attempt, enum err error);

/* Ends it: the caller does not want to wait longer. */
void attempt_cancel(struct attempt *attempt);

/* True for a write that may have been done, or may still be. */
bool attempt_is_open(const struct attempt *attempt);

#endif
