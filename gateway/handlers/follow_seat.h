/* follow_seat.h - lets the stream of a worker run only while its process has the consumer name. */
#ifndef GATEWAY_HANDLERS_FOLLOW_SEAT_H
#define GATEWAY_HANDLERS_FOLLOW_SEAT_H

#include "gateway/cluster/gateway.h"
#include "gateway/handlers/follow_rule.h"

struct follow_seat {
    struct seat_user user;
    http_job *begin;  /* starts the stream; it is called again when the seat's state has changed */
    uint64_t process; /* 0 until it has claimed */
    bool resumes;     /* the process is that of the request's id */
    bool drops_id; /* the request's id is outdated, so the worker starts at the stored position */
    bool stands_by, has_turn;
    uint64_t standby_position; /* the stored one, when it began to stand by */
    uint64_t end_ms; /* the stream ends if its claim is still open by then; 0 if none is */
};

/* Call this in the thread of libmicrohttpd, when the stream has been opened. */
void follow_seat_open(struct follow_seat *seat, struct http_request *request, http_job *begin);
void follow_seat_close(struct follow_seat *seat, struct http_request *request);

enum follow_turn {
    FOLLOW_TURN_WAITS,   /* the job ends without a reply, and `begin` is called again */
    FOLLOW_TURN_STANDBY, /* the reply is a stream without changes, and `begin` is called later */
    FOLLOW_TURN_ACTIVE,
    FOLLOW_TURN_LATE,   /* the client is to try again */
    FOLLOW_TURN_FAILED, /* see seat->user.error */
};

/* For the job `begin`. `state` is the seat's from before the job has read the `row`. `process` is
 * that of the request's id, or 0. */
enum follow_turn follow_seat_claim(struct follow_seat *seat, struct http_request *request,
                                   enum seat_state state, uint64_t process,
                                   const struct follow_row *row);

/* For event_stream_advance. Returns false if the stream may send changes. Otherwise it has done the
 * work of that call, and `*is_suspended` is its result. */
bool follow_seat_holds(struct follow_seat *seat, struct http_request *request, bool *is_suspended);

#endif
