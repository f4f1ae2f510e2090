/* sub_socket.c - libzmq without a loop and without state of the process. */
#include "protocol/net/sub_socket.h"

#include "protocol/message.h"
#include "protocol/zmtp/tcp_sample.h"

#include <errno.h>
#include <string.h>
#include <zmq.h>

enum {
    STREAM_QUEUE = 1000, /* messages; the client reads what is lost beyond from the log */
    RECONNECT_MS = 50,
    RECONNECT_MAX_MS = 1000,
    HANDSHAKE_MS = 12000, /* four round trips on a distant link, with loss */
    DRAIN_MAX = 64,
};

_Static_assert(sizeof(zmq_msg_t) <= sizeof((struct sub_socket){0}.frames[0]),
               "a frame holds a zmq_msg_t");

static zmq_msg_t *frame_of(struct sub_socket *sub, int slot)
{
    return (zmq_msg_t *)(void *)sub->frames[slot];
}

static bool set(void *socket, int option, int value)
{
    return zmq_setsockopt(socket, option, &value, sizeof value) == 0;
}

static bool set_text(void *socket, int option, const char *text)
{
    return zmq_setsockopt(socket, option, text, strlen(text)) == 0;
}

/* A node that does not reply must not block the program when it closes the socket.
 *
 * There are no heartbeats: if a connection ends while the program does not read, libzmq ends the
 * program at the next one, by an assertion. The caller notices silence itself, and TCP tells the
 * node when a subscriber is gone. */
static bool set_options(void *socket)
{
    int64_t frame_max = FRAME_BYTES_MAX;
    return set(socket, ZMQ_LINGER, 0) &&
           zmq_setsockopt(socket, ZMQ_MAXMSGSIZE, &frame_max, sizeof frame_max) == 0 &&
           set(socket, ZMQ_RECONNECT_IVL, RECONNECT_MS) &&
           set(socket, ZMQ_RECONNECT_IVL_MAX, RECONNECT_MAX_MS) &&
           set(socket, ZMQ_HANDSHAKE_IVL, HANDSHAKE_MS);
}

static bool set_keys(void *socket, const struct curve_keys_text *keys)
{
    if (keys == NULL || keys->server == NULL)
        return true;
    return keys->client_public != NULL && keys->client_secret != NULL &&
           set_text(socket, ZMQ_CURVE_SERVERKEY, keys->server) &&
           set_text(socket, ZMQ_CURVE_PUBLICKEY, keys->client_public) &&
           set_text(socket, ZMQ_CURVE_SECRETKEY, keys->client_secret);
}

static enum err open_socket(struct sub_socket *sub, void *context,
                            const struct curve_keys_text *keys)
{
    size_t size = sizeof sub->fd;
    sub->socket = zmq_socket(context, ZMQ_SUB);
    if (sub->socket == NULL)
        return ERR_NOMEM;
    if (!set_options(sub->socket) || !set_keys(sub->socket, keys))
        return ERR_BAD_REQUEST;
    if (zmq_getsockopt(sub->socket, ZMQ_FD, &sub->fd, &size) != 0)
        return ERR_SYSTEM;
    return ERR_NONE;
}

static enum err connect_socket(struct sub_socket *sub, const char *endpoint)
{
    /* With this option, libzmq takes only the IPv6 address of a name, as localhost has one. */
    if (!set(sub->socket, ZMQ_IPV6, strchr(endpoint, '[') != NULL))
        return ERR_SYSTEM;
    return zmq_connect(sub->socket, endpoint) == 0 ? ERR_NONE : ERR_BAD_REQUEST;
}

void *sub_socket_context_open(void)
{
    return zmq_ctx_new();
}

void sub_socket_context_close(void *context)
{
    if (context == NULL)
        return;
    while (zmq_ctx_term(context) != 0 && errno == EINTR)
        ; /* interrupted by a signal of the program */
}

enum err sub_socket_open(struct sub_socket *sub, void *context, const char *endpoint,
                         const struct curve_keys_text *keys)
{
    TRY(open_socket(sub, context, keys));
    if (!set(sub->socket, ZMQ_RCVHWM, STREAM_QUEUE))
        return ERR_SYSTEM;
    return connect_socket(sub, endpoint);
}

static void drop_frames(struct sub_socket *sub)
{
    if (!sub->holds)
        return;
    zmq_msg_close(frame_of(sub, 0));
    zmq_msg_close(frame_of(sub, 1));
    sub->holds = false;
}

void sub_socket_close(struct sub_socket *sub)
{
    if (sub->socket != NULL) {
        drop_frames(sub);
        zmq_close(sub->socket);
    }
    *sub = (struct sub_socket){0};
}

/* Reads one message into the two frames and counts what it had. */
static int receive_frames(struct sub_socket *sub)
{
    zmq_msg_t spare;
    zmq_msg_init(&spare);
    int count = 0;
    for (bool more = true; more; count++) {
        zmq_msg_t *frame = count < 2 ? frame_of(sub, count) : &spare;
        if (zmq_msg_recv(frame, sub->socket, ZMQ_DONTWAIT) < 0)
            break;
        more = zmq_msg_more(frame) != 0;
    }
    zmq_msg_close(&spare);
    return count;
}

bool sub_socket_receive(struct sub_socket *sub, struct span *topic, struct span *body)
{
    for (int tries = 0; tries < DRAIN_MAX; tries++) {
        drop_frames(sub);
        zmq_msg_init(frame_of(sub, 0));
        zmq_msg_init(frame_of(sub, 1));
        sub->holds = true;
        int count = receive_frames(sub);
        if (count == 0)
            return false;
        sub->source_fd = zmq_msg_get(frame_of(sub, 0), ZMQ_SRCFD);
        sub->has_sample = false;
        if (count > 2)
            continue;
        *topic = SPAN(zmq_msg_data(frame_of(sub, 0)), zmq_msg_size(frame_of(sub, 0)));
        *body = SPAN(zmq_msg_data(frame_of(sub, 1)), zmq_msg_size(frame_of(sub, 1)));
        return true;
    }
    return false;
}

static int events_of(struct sub_socket *sub)
{
    int events = 0;
    size_t size = sizeof events;
    return zmq_getsockopt(sub->socket, ZMQ_EVENTS, &events, &size) == 0 ? events : 0;
}

bool sub_socket_readable(struct sub_socket *sub)
{
    return (events_of(sub) & ZMQ_POLLIN) != 0;
}

/* libzmq may have closed the descriptor, which is why it is only looked at. */
bool sub_socket_is_receiving(struct sub_socket *sub)
{
    struct tcp_sample sample;
    if (sub->source_fd <= 0 || !tcp_sample_read(sub->source_fd, &sample)) {
        sub->source_fd = 0;
        return false;
    }
    bool has_advanced = sub->has_sample && sample.segments_received > sub->segments;
    sub->has_sample = true;
    sub->segments = sample.segments_received;
    return has_advanced;
}

enum err sub_socket_subscribe(struct sub_socket *sub, struct span topic)
{
    return zmq_setsockopt(sub->socket, ZMQ_SUBSCRIBE, topic.data, topic.size) == 0 ? ERR_NONE
                                                                                   : ERR_SYSTEM;
}
