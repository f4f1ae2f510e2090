#include "protocol/net/channel.h"

#include "common/clock.h"
#include "protocol/message.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>
#include <zmq.h>

enum {
    BATCH_MARK = 0xc1,
    BATCH_FULL = 1 << 20,
    SIZE_BYTES = 4,
    FRAME_OVERHEAD = 256, /* what a waiting frame is assumed to cost beyond its size */
    TURN_MS = 50,         /* messages that take longer are continued in the next turn */
    LINGER_MS = 200,
    NEVER_MS = 1 << 29,
    /* A routing id that libzmq assigns is a zero and 4 bytes. Ours is OWN_ID_MARK and 7 bytes. */
    ASSIGNED_ID_SIZE = 5,
    OWN_ID_SIZE = 8,
    OWN_ID_MARK = 'b',
};

struct channel_frame {
    zmq_msg_t message;
};

/* ---- routes ---------------------------------------------------------------------------------- */

/* A route is the routing id as a number. Returns 0 for an id of another form. */
static uint64_t route_of(zmq_msg_t *id)
{
    const uint8_t *data = zmq_msg_data(id);
    if (zmq_msg_size(id) == OWN_ID_SIZE && data[0] == OWN_ID_MARK)
        return load_u64(data);
    if (zmq_msg_size(id) == ASSIGNED_ID_SIZE && data[0] == 0)
        return UINT64_C(1) << 63 | (uint64_t)load_u32(data + 1) << 8;
    return 0;
}

bool channel_route_takes_batches(uint64_t route)
{
    return (uint8_t)route == OWN_ID_MARK;
}

/* ---- receiving ------------------------------------------------------------------------------- */

/* Sets `unread` to the next frame, or leaves it empty if that is malformed. Returns false if no
 * frame is waiting. */
static bool receive_frame(struct channel *channel)
{
    zmq_msg_t *frame = &channel->frame->message;
    int size;
    do {
        size = zmq_msg_recv(frame, channel->socket, ZMQ_DONTWAIT);
    } while (size < 0 && errno == EINTR);
    channel->has_sent = false;
    if (size < 0)
        return false;
    if (channel->is_router) {
        channel->route = route_of(frame);
        zmq_msg_recv(frame, channel->socket, ZMQ_DONTWAIT); /* all parts arrive together */
    }
    bool is_valid = !zmq_msg_more(frame) && (channel->route != 0) == channel->is_router;
    while (zmq_msg_more(frame) && zmq_msg_recv(frame, channel->socket, ZMQ_DONTWAIT) >= 0)
        continue;
    const uint8_t *data = zmq_msg_data(frame);
    size_t length = is_valid ? zmq_msg_size(frame) : 0;
    channel->is_batch = length > 0 && data[0] == BATCH_MARK;
    channel->unread = channel->is_batch ? SPAN(data + 1, length - 1) : SPAN(data, length);
    return true;
}

/* Returns an empty span, and drops the rest, if the batch is cut short. */
static struct span take_message(struct channel *channel)
{
    struct span rest = channel->unread;
    channel->unread = (struct span){0};
    if (!channel->is_batch)
        return rest;
    if (rest.size < SIZE_BYTES || load_u32(rest.data) > rest.size - SIZE_BYTES)
        return (struct span){0};
    struct span body = SPAN(rest.data + SIZE_BYTES, load_u32(rest.data));
    channel->unread = SPAN(body.data + body.size, rest.size - SIZE_BYTES - body.size);
    return body;
}

static void report_settled(struct channel *channel)
{
    channel->frames_to_settle = 0;
    channel->handlers->settled(channel->owner);
}

/* Returns false if nothing is waiting. */
static bool handle_next(struct channel *channel)
{
    if (channel->unread.size == 0) {
        if (channel->frames_to_settle == 1 || !receive_frame(channel))
            return false;
        channel->frames_to_settle -= channel->frames_to_settle > 1;
        if (channel->is_batch && channel->unread.size == 0 && channel->handlers->ping != NULL) {
            channel->handlers->ping(channel->owner, channel->route);
            return true;
        }
    }
    channel->handlers->message(channel->owner, channel->route, take_message(channel));
    return true;
}

/* Also makes libzmq process its pending commands, which a send does only once per millisecond. */
static bool has_input(struct channel *channel)
{
    int events = ZMQ_POLLIN;
    size_t size = sizeof events;
    channel->has_sent = false;
    zmq_getsockopt(channel->socket, ZMQ_EVENTS, &events, &size);
    return (events & ZMQ_POLLIN) != 0;
}

static uint32_t drain_messages(void *owner)
{
    struct channel *channel = owner;
    uint64_t until_ms = clock_now_ms() + TURN_MS;
    for (uint32_t frames = 0; channel->socket != NULL; frames += channel->unread.size == 0) {
        if (channel->is_paused) {
            has_input(channel); /* or the descriptor would stay readable */
            break;
        }
        if (frames >= LOOP_DRAIN_MAX || clock_now_ms() > until_ms)
            return LOOP_DRAIN_MAX;
        if (handle_next(channel))
            continue;
        if (channel->frames_to_settle == 0)
            break;
        report_settled(channel);
    }
    return 0;
}

/* Everything that has arrived is handled when the socket is found empty. A busy one may never be,
 * but it takes from its connections in turn, and each has a limited number of frames. */
void channel_settle(struct channel *channel)
{
    enum { CONNECTIONS_MAX = 16 };
    channel->frames_to_settle = 1 + CONNECTIONS_MAX * (uint32_t)channel->handlers->read_ahead;
    loop_touch(channel->loop, channel->socket);
}

const char *channel_sender_property(const struct channel *channel, const char *name)
{
    return zmq_msg_gets(&channel->frame->message, name);
}

int channel_sender_fd(const struct channel *channel)
{
    return zmq_msg_get(&channel->frame->message, ZMQ_SRCFD);
}

/* ---- events ---------------------------------------------------------------------------------- */

static enum channel_event event_of(uint16_t number)
{
    switch (number) {
    case ZMQ_EVENT_CONNECTED:
        return CHANNEL_CONNECTED;
    case ZMQ_EVENT_HANDSHAKE_SUCCEEDED:
        return CHANNEL_READY;
    case ZMQ_EVENT_HANDSHAKE_FAILED_AUTH:
        return CHANNEL_KEY_REJECTED;
    default:
        return CHANNEL_ENDED;
    }
}

void channel_read_events(struct channel *channel)
{
    uint8_t frame[6]; /* the number of the event, and a value; a second frame has the address */
    while (channel->monitor != NULL &&
           zmq_recv(channel->monitor, frame, sizeof frame, ZMQ_DONTWAIT) >= 0) {
        zmq_recv(channel->monitor, frame, 0, ZMQ_DONTWAIT);
        enum channel_event event = event_of(load_u16(frame));
        if (event == CHANNEL_ENDED)
            channel_settle(channel);
        channel->handlers->event(channel->owner, event, (int)load_u32(frame + 2));
    }
}

static uint32_t drain_events(void *owner)
{
    channel_read_events(owner);
    return 0;
}

void channel_end_turn(struct channel *channel)
{
    if (channel->socket != NULL && channel->has_sent && has_input(channel))
        loop_touch(channel->loop, channel->socket);
}

/* ---- sending --------------------------------------------------------------------------------- */

/* The high-water mark of libzmq counts frames, so bytes are counted here. The queue holds one more
 * until it is closed, and the counter is freed when it reaches 0, in whichever thread. */
struct channel_backlog {
    size_t bytes; /* atomic */
};

/* Precedes the frame in its buffer. */
struct frame_header {
    struct channel_backlog *backlog;
    size_t cost;
};

static void release_backlog(struct channel_backlog *backlog, size_t bytes)
{
    if (__atomic_sub_fetch(&backlog->bytes, bytes, __ATOMIC_ACQ_REL) == 0)
        bytes_free(backlog);
}

static void free_frame(void *data, void *hint)
{
    struct frame_header *header = hint;
    release_backlog(header->backlog, header->cost);
    bytes_free(header);
}

/* Takes the frame. */
static bool send_frame(struct channel *channel, uint64_t route, zmq_msg_t *frame)
{
    uint8_t id[OWN_ID_SIZE];
    size_t id_size = channel_route_takes_batches(route) ? OWN_ID_SIZE : ASSIGNED_ID_SIZE;
    save_u64(id, route);
    channel->has_sent = true;
    bool is_routed = !channel->is_router ||
                     zmq_send(channel->socket, id, id_size, ZMQ_SNDMORE | ZMQ_DONTWAIT) >= 0;
    if (is_routed && zmq_msg_send(frame, channel->socket, ZMQ_DONTWAIT) >= 0)
        return true;
    zmq_msg_close(frame);
    return false;
}

static bool send_copy(struct channel *channel, uint64_t route, struct span bytes)
{
    zmq_msg_t frame;
    if (zmq_msg_init_size(&frame, bytes.size) != 0)
        return false;
    memcpy(zmq_msg_data(&frame), bytes.data, bytes.size);
    return send_frame(channel, route, &frame);
}

void channel_flush(struct channel *channel, struct channel_queue *queue)
{
    zmq_msg_t frame;
    if (queue->pending.size == 0)
        return;
    size_t size = queue->pending.size - sizeof(struct frame_header);
    struct frame_header *header = (struct frame_header *)queue->pending.data;
    *header = (struct frame_header){queue->backlog, size + FRAME_OVERHEAD};
    queue->pending = (struct bytes){0};
    __atomic_add_fetch(&queue->backlog->bytes, header->cost, __ATOMIC_RELAXED);
    int rc = zmq_msg_init_data(&frame, header + 1, size, free_frame, header);
    assert(rc == 0);
    send_frame(channel, queue->route, &frame);
}

enum err channel_send(struct channel *channel, struct channel_queue *queue,
                      const struct message *message)
{
    static const uint8_t start[sizeof(struct frame_header) + 1] = {[sizeof start - 1] = BATCH_MARK};
    static const uint8_t no_size[SIZE_BYTES];
    struct bytes *pending = &queue->pending;
    if (queue->backlog == NULL) {
        queue->backlog = bytes_zeroed(1, sizeof *queue->backlog);
        queue->backlog->bytes = 1;
    }
    if (channel_backlog_bytes(queue) > CHANNEL_BACKLOG_MAX)
        return ERR_BUSY;
    if (pending->size == 0)
        bytes_append(pending, start, sizeof(struct frame_header) + queue->batches);
    if (queue->batches)
        bytes_append(pending, no_size, sizeof no_size);
    size_t begin = pending->size;
    message_encode(message, pending);
    assert(pending->size - begin <= FRAME_BYTES_MAX);
    if (queue->batches)
        save_u32(pending->data + begin - SIZE_BYTES, (uint32_t)(pending->size - begin));
    if (!queue->batches || pending->size >= BATCH_FULL)
        channel_flush(channel, queue);
    return ERR_NONE;
}

size_t channel_backlog_bytes(const struct channel_queue *queue)
{
    return queue->backlog != NULL ? __atomic_load_n(&queue->backlog->bytes, __ATOMIC_RELAXED) : 0;
}

void channel_set_paused(struct channel *channel, bool is_paused)
{
    if (channel->is_paused && !is_paused)
        loop_touch(channel->loop, channel->socket);
    channel->is_paused = is_paused;
}

void channel_queue_close(struct channel_queue *queue)
{
    if (queue->backlog != NULL)
        release_backlog(queue->backlog, 1);
    bytes_close(&queue->pending);
    *queue = (struct channel_queue){0};
}

bool channel_reply(struct channel *channel, uint64_t route, const struct message *message)
{
    SCOPED(bytes) body = {0};
    message_encode(message, &body);
    return send_copy(channel, route, bytes_span(&body));
}

bool channel_ping(struct channel *channel, uint64_t route)
{
    static const uint8_t empty_batch[] = {BATCH_MARK};
    return send_copy(channel, route, SPAN(empty_batch, sizeof empty_batch));
}

/* ---- opening --------------------------------------------------------------------------------- */

void channel_set_option(struct channel *channel, int option, int value)
{
    int rc = zmq_setsockopt(channel->socket, option, &value, sizeof value);
    assert(rc == 0);
}

/* Its queue has no limit, because libzmq's I/O thread blocks when the queue is full. */
static enum err open_monitor(struct channel *channel)
{
    enum {
        DEALER_EVENTS = ZMQ_EVENT_CONNECTED | ZMQ_EVENT_HANDSHAKE_SUCCEEDED |
                        ZMQ_EVENT_HANDSHAKE_FAILED_AUTH | ZMQ_EVENT_CLOSED | ZMQ_EVENT_DISCONNECTED,
    };
    int zero = 0, events = channel->is_router ? ZMQ_EVENT_DISCONNECTED : DEALER_EVENTS;
    char name[64];
    snprintf(name, sizeof name, "inproc://monitor-%" PRIx64, random_u64());
    channel->monitor = zmq_socket(channel->loop->context, ZMQ_PAIR);
    if (channel->monitor == NULL)
        return ERR_SYSTEM;
    int rc = zmq_setsockopt(channel->monitor, ZMQ_RCVHWM, &zero, sizeof zero);
    rc |= zmq_setsockopt(channel->monitor, ZMQ_LINGER, &zero, sizeof zero);
    if (rc != 0 || zmq_socket_monitor(channel->socket, name, events) != 0 ||
        zmq_connect(channel->monitor, name) != 0)
        return ERR_SYSTEM;
    loop_add_socket(channel->loop, channel->monitor, drain_events, channel);
    return ERR_NONE;
}

enum err channel_open(struct channel *channel, struct loop *loop, bool is_router,
                      const struct channel_handlers *handlers, void *owner)
{
    int64_t frame_max = FRAME_BYTES_MAX + 2 * BATCH_FULL;
    assert(channel->socket == NULL && loop->context != NULL);
    *channel = (struct channel){
        .loop = loop, .handlers = handlers, .owner = owner, .is_router = is_router};
    channel->socket = zmq_socket(loop->context, is_router ? ZMQ_ROUTER : ZMQ_DEALER);
    if (channel->socket == NULL)
        return ERR_SYSTEM;
    channel->frame = bytes_zeroed(1, sizeof *channel->frame);
    zmq_msg_init(&channel->frame->message);
    zmq_setsockopt(channel->socket, ZMQ_MAXMSGSIZE, &frame_max, sizeof frame_max);
    /* A listener keeps the value that it was bound with. With the default, which is no limit, a
     * connection that ends while the socket is being closed can block zmq_ctx_term. */
    channel_set_option(channel, ZMQ_LINGER, LINGER_MS);
    channel_set_option(channel, ZMQ_RCVHWM, handlers->read_ahead);
    /* A queue reaches its own limit first, so libzmq drops none of its frames. */
    channel_set_option(channel, ZMQ_SNDHWM, (int)(2 * CHANNEL_BACKLOG_MAX / FRAME_OVERHEAD));
    /* No ZMQ_IMMEDIATE for a DEALER: it would drop unread messages when the connection ends. */
    if (is_router)
        channel_set_option(channel, ZMQ_ROUTER_MANDATORY, 1);
    if (handlers->event != NULL)
        TRY(open_monitor(channel));
    loop_add_socket(loop, channel->socket, drain_messages, channel);
    return ERR_NONE;
}

void channel_close(struct channel *channel, bool lingers)
{
    if (channel->socket == NULL)
        return;
    loop_remove(channel->loop, channel);
    if (channel->monitor != NULL) {
        zmq_socket_monitor(channel->socket, NULL, 0);
        zmq_close(channel->monitor);
    }
    zmq_msg_close(&channel->frame->message);
    bytes_free(channel->frame);
    channel_set_option(channel, ZMQ_LINGER, lingers ? LINGER_MS : 0);
    zmq_close(channel->socket);
    if (bound_endpoint_path(&channel->bound) != NULL)
        unlink(bound_endpoint_path(&channel->bound));
    bound_endpoint_close(&channel->bound);
    *channel = (struct channel){0};
}

enum err channel_listen(struct channel *channel, const char *endpoint)
{
    TRY(bound_endpoint_open(&channel->bound, endpoint));
    return bound_endpoint_attach(&channel->bound, channel->socket);
}

void channel_keep_path(struct channel *channel)
{
    if (!bound_endpoint_restore(&channel->bound))
        return;
    channel->has_sent = true; /* binding can consume an event too */
    if (bound_endpoint_attach(&channel->bound, channel->socket) != ERR_NONE)
        unlink(bound_endpoint_path(&channel->bound)); /* so that the next call tries again */
}

enum err channel_connect(struct channel *channel, const struct address *address)
{
    char endpoint[ADDRESS_TEXT_MAX];
    uint8_t id[OWN_ID_SIZE];
    random_fill(id, sizeof id);
    id[0] = OWN_ID_MARK;
    address_print(address, endpoint);
    channel_set_option(channel, ZMQ_IPV6, address->at.ss_family == AF_INET6);
    channel_set_option(channel, ZMQ_RECONNECT_IVL, NEVER_MS);
    int rc = zmq_setsockopt(channel->socket, ZMQ_ROUTING_ID, id, sizeof id);
    return rc == 0 && zmq_connect(channel->socket, endpoint) == 0 ? ERR_NONE : ERR_SYSTEM;
}
