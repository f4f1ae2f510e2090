/* fake_node_kit.h - small nodes for the library, that lose, lie still and die.
 *
 * Each is a thread with the two sockets of an api; they share one log (shared_log_kit.h). What a
 * node does wrong is set by the test (fake_state_kit.h). */
#ifndef TESTS_KIT_FAKE_NODE_KIT_H
#define TESTS_KIT_FAKE_NODE_KIT_H

#include "common/clock.h"
#include "tests/kit/fake_reads_kit.h"
#include "tests/kit/fake_stream_kit.h"
#include "tests/kit/fake_writes_kit.h"
#include "tests/kit/steady_clock_kit.h"

#include <stdlib.h>

static inline void reply_hello(struct fake *fake, struct message *reply)
{
    reply->type = MESSAGE_HELLO_IS;
    reply->hello_is = (struct message_hello_is){
        .protocol = 1,
        .version = SPAN_TEXT(atomic_load(&fake->older) ? "1.3.0" : "1.10.0"),
        .cluster = SPAN_TEXT(atomic_load(&fake->foreign) ? "ffffffffffffffffffffffffffffffff"
                                                         : "000102030405060708090a0b0c0d0e0f"),
        .history = SPAN_TEXT("00000000000000a1"),
        .born = 77,
        .now = 1800000000000000000 + clock_now_ms() * 1000000,
        .stream = SPAN_TEXT(fake->stream_endpoint),
    };
    if (atomic_load(&fake->retired)) {
        reply->hello_is.retired = reply->hello_is.history;
        reply->hello_is.history = (struct span){0};
    }
}

static inline bool reply_to(struct fake *fake, const struct message *request, struct message *reply,
                            struct bytes *rows)
{
    enum err refuse = (enum err)atomic_load(&fake->refuse_reads);
    if (refuse != ERR_NONE && (request->type == MESSAGE_GET || request->type == MESSAGE_LIST)) {
        atomic_fetch_add(&fake->reads_refused, 1);
        fill_failed(refuse, reply);
        return true;
    }
    if (reply_claim(fake, request, reply))
        return true;
    struct bytes *kept = atomic_load(&fake->kept_request);
    if (kept != NULL && request->type != MESSAGE_HELLO) {
        message_encode_map(request, kept);
        fill_failed(ERR_LIMIT, reply);
        return true;
    }
    switch (request->type) {
    case MESSAGE_HELLO:
        reply_hello(fake, reply);
        return true;
    case MESSAGE_PUT:
        return reply_put(fake, &request->put, reply);
    case MESSAGE_OUTCOME:
        reply_outcome(fake, &request->outcome, reply);
        return true;
    case MESSAGE_GET:
        reply_get(fake, request->get.id, reply, rows);
        return true;
    case MESSAGE_LIST:
        reply_list(fake, &request->list, reply, rows);
        return true;
    case MESSAGE_ESTIMATE:
        reply_estimate(fake, &request->estimate, reply);
        return true;
    case MESSAGE_CHECKPOINTS:
        reply_checkpoints(fake, reply, rows);
        return true;
    case MESSAGE_CONSUMERS:
        reply_consumers(fake, request->consumers.name, reply, rows);
        return true;
    case MESSAGE_HEAD:
        reply->type = MESSAGE_HEAD_IS;
        reply->head_is = (struct message_head_is){
            .id = fake->log->last_id, .hash = SPAN(fake->log->at[fake->log->last_id].hash, 32)};
        if (atomic_load(&fake->refuse_reads) == ERR_HISTORY) {
            reply->head_is.parent = SPAN_TEXT("00000000000000a1");
            reply->head_is.cursor =
                SPAN_TEXT("ca1.000102030405060708090a0b0c0d0e0f.00000000000000a2.0."
                          "0000000000000000000000000000000000000000000000000000000000000000");
        }
        return true;
    default:
        reply->type = MESSAGE_STATUS_IS;
        reply->status_is = (struct message_status_is){.role = SPAN_TEXT("leader"), .term = 3};
        return true;
    }
}

static inline bool handle_request(struct fake *fake)
{
    uint8_t route[64];
    static _Thread_local uint8_t body[1 << 16];
    int route_size = zmq_recv(fake->requests, route, sizeof route, ZMQ_DONTWAIT);
    if (route_size < 0)
        return false;
    struct message request, reply = {0};
    SCOPED(bytes) rows = {0};
    zmq_recv(fake->requests, body, sizeof body, 0); /* the empty frame */
    int size = zmq_recv(fake->requests, body, sizeof body, 0);
    if (size < 0 || message_decode_map(SPAN(body, (size_t)size), &request, NULL) != ERR_NONE)
        abort();
    if (atomic_load(&fake->mute) || !reply_to(fake, &request, &reply, &rows))
        return true;
    reply.request = request.request;
    zmq_send(fake->requests, route, (size_t)route_size, ZMQ_SNDMORE);
    zmq_send(fake->requests, "", 0, ZMQ_SNDMORE);
    send_map(fake->requests, &reply);
    return true;
}

static inline void *run_fake(void *self)
{
    struct fake *fake = self;
    steady_clock_join();
    while (!atomic_load(&fake->stop)) {
        zmq_pollitem_t items[] = {{fake->requests, 0, ZMQ_POLLIN, 0},
                                  {fake->stream, 0, ZMQ_POLLIN, 0}};
        zmq_poll(items, 2, 5);
        pthread_mutex_lock(&fake->log->lock);
        handle_subscriptions(fake);
        while (handle_request(fake))
            publish(fake);
        publish(fake);
        send_all_progress(fake);
        pthread_mutex_unlock(&fake->log->lock);
    }
    steady_clock_leave();
    zmq_close(fake->requests);
    zmq_close(fake->stream);
    return NULL;
}

static inline void bind_any(void *socket, char endpoint[64])
{
    size_t size = 64;
    int zero = 0;
    zmq_setsockopt(socket, ZMQ_LINGER, &zero, sizeof zero);
    if (zmq_bind(socket, "tcp://127.0.0.1:*") != 0 ||
        zmq_getsockopt(socket, ZMQ_LAST_ENDPOINT, endpoint, &size) != 0)
        abort();
}

static inline void fake_start(struct fake *fake, struct shared_log *log)
{
    int verbose = 1;
    fake->log = log;
    fake->context = zmq_ctx_new();
    fake->requests = zmq_socket(fake->context, ZMQ_ROUTER);
    fake->stream = zmq_socket(fake->context, ZMQ_XPUB);
    zmq_setsockopt(fake->stream, ZMQ_XPUB_VERBOSE, &verbose, sizeof verbose);
    bind_any(fake->requests, fake->request_endpoint);
    bind_any(fake->stream, fake->stream_endpoint);
    fake->running = pthread_create(&fake->thread, NULL, run_fake, fake) == 0;
}

static inline void fake_stop(struct fake *fake)
{
    if (!fake->running)
        return;
    atomic_store(&fake->stop, true);
    pthread_join(fake->thread, NULL);
    zmq_ctx_term(fake->context);
    consumer_set_close(&fake->rows);
    fake->running = false;
}

#endif
