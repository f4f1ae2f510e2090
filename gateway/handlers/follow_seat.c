#include "gateway/handlers/follow_seat.h"

#include "common/clock.h"
#include "gateway/handlers/event_stream.h"

enum { CLAIM_MS = 10000 }; /* then the worker can try another gateway */

void follow_seat_open(struct follow_seat *seat, struct http_request *request, http_job *begin)
{
    seat->user.consumer = &request->stream->consumer;
    seat->user.fd = http_loop_socket(request);
    seat->begin = begin;
    seat->end_ms = clock_now_ms() + CLAIM_MS;
    http_loop_let_sleep(request);
}

/* If the gateway has ended the stream, the worker may still be busy, and then comes back. */
void follow_seat_close(struct follow_seat *seat, struct http_request *request)
{
    const struct event_stream *stream = request->stream;
    bool was_ended = stream->ended || stream->is_cut || stream->consumer.denial != NULL;
    if (seat->process != 0)
        seat_thread_leave(&request->gateway->seats, &seat->user, was_ended && seat->has_turn);
}

/* ---- the start ------------------------------------------------------------------------------- */

static enum http_next await_answer(struct follow_seat *seat, struct http_request *request)
{
    if (clock_now_ms() < seat->end_ms &&
        seat_thread_wait(&request->gateway->seats, &seat->user, SEAT_ASKING, seat->end_ms))
        return HTTP_WAITS;
    return event_stream_submit(request, seat->begin);
}

static enum http_next on_resumed(struct http_request *request)
{
    return await_answer(request->stream->seat, request);
}

static enum follow_turn join(struct follow_seat *seat, struct http_request *request,
                             uint64_t process)
{
    struct seat_thread *thread = &request->gateway->seats;
    seat_thread_leave(thread, &seat->user, false);
    seat->resumes = process != 0;
    seat->process = seat->resumes ? process : (random_u64() & FOLLOW_PROCESS_MAX) | 1;
    if (seat_thread_join(thread, &seat->user, request->params.key, seat->process, seat->resumes) ==
        SEAT_ACTIVE)
        return FOLLOW_TURN_ACTIVE;
    request->step = on_resumed;
    return FOLLOW_TURN_WAITS;
}

/* An id from the worker's own store may be that of another process, which may still be running. */
enum follow_turn follow_seat_claim(struct follow_seat *seat, struct http_request *request,
                                   enum seat_state state, uint64_t process,
                                   const struct follow_row *row)
{
    bool stood_by = seat->stands_by;
    if (seat->process == 0)
        return join(seat, request,
                    http_request_header(request, "Changeagent-Stored") != NULL ? 0 : process);
    seat->stands_by = state == SEAT_STANDBY;
    seat->drops_id |= stood_by && row->position != seat->standby_position;
    seat->standby_position = row->position;
    switch (state) {
    case SEAT_ACTIVE:
        return FOLLOW_TURN_ACTIVE;
    case SEAT_STANDBY:
        return FOLLOW_TURN_STANDBY;
    case SEAT_FAILED:
        return FOLLOW_TURN_FAILED;
    case SEAT_DEPOSED:
        seat->drops_id = true;
        return seat->resumes ? join(seat, request, 0) : FOLLOW_TURN_LATE;
    default:
        return FOLLOW_TURN_LATE;
    }
}

/* ---- the stream ------------------------------------------------------------------------------ */

bool follow_seat_holds(struct follow_seat *seat, struct http_request *request, bool *is_suspended)
{
    struct event_stream *stream = request->stream;
    enum seat_state state = seat->user.state;
    uint64_t now_ms = clock_now_ms();
    *is_suspended = false;
    if (state != SEAT_ASKING || seat->end_ms == 0)
        seat->end_ms = state == SEAT_ASKING ? now_ms + CLAIM_MS : 0;
    uint64_t end_ms = seat->end_ms != 0 ? seat->end_ms : UINT64_MAX;
    if (state == SEAT_ACTIVE && !seat->stands_by)
        return false;
    if (state == SEAT_ACTIVE) {
        request->params.number[PARAM_LINEARIZABLE] = 1;
        *is_suspended = event_stream_submit(request, seat->begin) == HTTP_WAITS;
    } else if (state == SEAT_DEPOSED || state == SEAT_FAILED || now_ms >= end_ms) {
        stream->ended = true;
    } else if (now_ms >= stream->due_ms) {
        event_stream_add(stream, "retry: 1000\n\n"); /* a keep-alive without a position */
    } else {
        *is_suspended = seat_thread_wait(&request->gateway->seats, &seat->user, state,
                                         min_u64(stream->due_ms, end_ms));
    }
    return true;
}
