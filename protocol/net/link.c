/* link.c - neighbours: their connections, hello and silence. */
#include "protocol/net/link.h"

#include "common/clock.h"
#include "common/log.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <unistd.h>
#include <zmq.h>

enum { RETRY_MS = 10, RETRY_MAX_MS = 200, READ_AHEAD = 64 };

/* A neighbour cannot be heard while it holds up the link, so it gets this long to read. */
enum { SLOW_READER_MS = 5 * LINK_SILENCE_MS };

static const char *path_of(const struct link *link)
{
    return link->endpoint + strlen("ipc://");
}

static struct channel *channel_of(struct link *link)
{
    return link->binds ? &link->router : &link->dialer.channel;
}

/* ---- sending ------------------------------------------------------------------------------- */

enum err link_send(struct link *link, uint32_t neighbour, const struct message *message)
{
    assert(neighbour < LINK_NEIGHBOURS_MAX);
    if (!link_is_up(link, neighbour))
        return ERR_CLOSED;
    enum err err = channel_send(channel_of(link), &link->neighbours[neighbour].queue, message);
    link->sent += err == ERR_NONE;
    link->dropped += err != ERR_NONE;
    return err;
}

void link_notify(struct link *link, uint32_t neighbour, const struct message *message)
{
    enum err err = link_send(link, neighbour, message);
    if (err == ERR_BUSY)
        log_warn("link_full", kv_text("message", message_info(message->type)->name));
}

bool link_is_up(const struct link *link, uint32_t neighbour)
{
    return link->neighbours[neighbour].state == LINK_UP;
}

void link_flush(struct link *link)
{
    for (uint32_t i = 0; i < LINK_NEIGHBOURS_MAX; i++)
        if (link->neighbours[i].queue.pending.size > 0)
            channel_flush(channel_of(link), &link->neighbours[i].queue);
}

static void on_push(void *owner)
{
    link_flush(owner);
    channel_end_turn(channel_of(owner));
}

static void send_signal(struct link *link, struct link_neighbour *to, enum message_type type)
{
    struct message message = {.type = type};
    if (type == MESSAGE_LINK_HELLO) {
        message.link_hello.life = link->options->life;
        message.link_hello.process = SPAN_TEXT(link->options->process);
        message.link_hello.batches = true;
    }
    enum err err = channel_send(channel_of(link), &to->queue, &message);
    (void)err; /* the neighbour notices the silence */
}

/* ---- neighbours ----------------------------------------------------------------------------- */

static uint32_t slot_of(const struct link *link, const struct link_neighbour *neighbour)
{
    return (uint32_t)(neighbour - link->neighbours);
}

/* Messages that wait for it are lost, as when it dies. */
static void mark_down(struct link *link, struct link_neighbour *neighbour, const char *reason)
{
    bool was_up = neighbour->state == LINK_UP;
    neighbour->state = LINK_FREE;
    channel_queue_close(&neighbour->queue);
    if (!was_up)
        return;
    log_info("link_down", kv_text("neighbour", neighbour->process), kv_text("reason", reason),
             kv_text("path", path_of(link)));
    if (link->options->down != NULL)
        link->options->down(link->owner, slot_of(link, neighbour));
}

/* A ROUTER cannot close a connection, so it asks the neighbour to. One of an earlier release
 * notices the silence instead. */
static void hang_up(struct link *link, struct link_neighbour *neighbour, const char *reason)
{
    if (link->binds && neighbour->queue.batches)
        channel_reply(&link->router, neighbour->queue.route,
                      &(struct message){.type = MESSAGE_LINK_CLOSE});
    mark_down(link, neighbour, reason);
    if (!link->binds)
        dialer_hang_up(&link->dialer);
}

static void mark_up(struct link *link, struct link_neighbour *neighbour)
{
    neighbour->state = LINK_UP;
    neighbour->heard_ms = link->loop->now_ms;
    log_debug("link_up", kv_text("neighbour", neighbour->process));
    if (link->binds)
        send_signal(link, neighbour, MESSAGE_LINK_HELLO);
    if (link->options->up != NULL)
        link->options->up(link->owner, slot_of(link, neighbour));
}

static void note_hello(struct link_neighbour *neighbour, const struct message_link_hello *hello)
{
    snprintf(neighbour->process, sizeof neighbour->process, "%.*s", (int)hello->process.size,
             hello->process.size > 0 ? (const char *)hello->process.data : "");
    neighbour->queue.batches = hello->batches;
}

static void send_alive(struct link *link, uint64_t now_ms)
{
    link->alive_ms = now_ms;
    for (uint32_t i = 0; i < LINK_NEIGHBOURS_MAX; i++)
        if (link_is_up(link, i))
            send_signal(link, &link->neighbours[i], MESSAGE_LINK_ALIVE);
}

void link_show_alive(void *owner)
{
    struct link *link = owner;
    uint64_t now_ms = clock_now_ms();
    if (!link->open || now_ms - link->alive_ms < LINK_ALIVE_MS)
        return;
    send_alive(link, now_ms);
    link_flush(link);
}

static bool is_slow_to_read(const struct link_neighbour *neighbour)
{
    return channel_backlog_bytes(&neighbour->queue) > CHANNEL_BACKLOG_MAX / 4;
}

/* libzmq does not report that it has sent a frame, so a timer checks the backlogs. */
static void update_pause(void *owner)
{
    enum { CHECK_MS = 1 };
    struct link *link = owner;
    bool must_wait = false;
    for (uint32_t i = 0; i < LINK_NEIGHBOURS_MAX; i++)
        must_wait = must_wait || is_slow_to_read(&link->neighbours[i]);
    for (uint32_t i = 0; i < LINK_NEIGHBOURS_MAX && !must_wait; i++)
        link->neighbours[i].heard_ms = link->loop->now_ms; /* what they said may still wait */
    channel_set_paused(&link->router, must_wait);
    if (must_wait)
        loop_move_timer(link->loop, link->pause_timer, CHECK_MS);
}

/* A silent neighbour loses its connection. If it was only paused, both begin anew. */
static void on_tick(void *owner)
{
    struct link *link = owner;
    uint64_t late_ms = link->loop->now_ms - link->tick_ms;
    link->tick_ms = link->loop->now_ms;
    for (uint32_t i = 0; i < LINK_NEIGHBOURS_MAX; i++) {
        struct link_neighbour *at = &link->neighbours[i];
        uint64_t silence_ms = link->router.is_paused ? SLOW_READER_MS : LINK_SILENCE_MS;
        if (late_ms > 2 * LINK_ALIVE_MS) /* we did not listen: what they said may still wait */
            at->heard_ms = link->loop->now_ms;
        bool is_judged = !link->router.is_paused || is_slow_to_read(at);
        if (at->state != LINK_FREE && is_judged && link->loop->now_ms - at->heard_ms > silence_ms)
            hang_up(link, at, "silence");
    }
    send_alive(link, link->loop->now_ms);
    if (link->binds)
        channel_keep_path(&link->router);
}

/* ---- receiving ------------------------------------------------------------------------------ */

static void refuse(struct link *link, const char *reason, enum err err)
{
    if (link->refused++ % 1000 == 0) /* hostile bytes must not fill the log */
        log_warn("refused", kv_text("reason", reason), kv_err(err), kv_u64("count", link->refused));
}

static bool decode(struct link *link, struct span body, struct message *message)
{
    enum err err = message_decode(body, message);
    link->received++;
    if (err != ERR_NONE)
        refuse(link, "not a message", err);
    return err == ERR_NONE;
}

/* `from` is NULL if the sender has no session. */
static void dispatch(struct link *link, struct link_neighbour *from, const struct message *message)
{
    bool is_signal = message->type == MESSAGE_LINK_HELLO || message->type == MESSAGE_LINK_ALIVE;
    if (from == NULL || from->state != LINK_UP) {
        if (!is_signal)
            refuse(link, "no hello", ERR_BAD_MESSAGE);
        return;
    }
    from->heard_ms = link->loop->now_ms;
    if (is_signal)
        return;
    link_handler *handler = link->options->handlers[message->type];
    if (handler == NULL) {
        refuse(link, message_info(message->type)->name, ERR_UNKNOWN_VERB);
        return;
    }
    enum err err = handler(link->owner, slot_of(link, from), message);
    if (err != ERR_NONE)
        log_warn("handler_failed", kv_text("message", message_info(message->type)->name),
                 kv_err(err));
}

/* ---- the end that binds ---------------------------------------------------------------------- */

static struct link_neighbour *find_route(struct link *link, uint64_t route)
{
    for (uint32_t i = 0; i < LINK_NEIGHBOURS_MAX; i++)
        if (link->neighbours[i].state != LINK_FREE && link->neighbours[i].queue.route == route)
            return &link->neighbours[i];
    return NULL;
}

static void on_disconnected(void *owner, enum channel_event event, int fd)
{
    struct link *link = owner;
    for (uint32_t i = 0; i < LINK_NEIGHBOURS_MAX; i++)
        if (link->neighbours[i].fd == fd)
            link->neighbours[i].has_ended = true;
}

static void on_settled(void *owner)
{
    struct link *link = owner;
    for (uint32_t i = 0; i < LINK_NEIGHBOURS_MAX; i++)
        if (link->neighbours[i].state != LINK_FREE && link->neighbours[i].has_ended)
            hang_up(link, &link->neighbours[i], "it hung up");
    for (uint32_t i = 0; i < LINK_NEIGHBOURS_MAX; i++)
        if (link->neighbours[i].state == LINK_GREETING)
            mark_up(link, &link->neighbours[i]);
}

/* A hello can overtake the last messages of the previous life of its process, and the event that
 * this has ended. So it is answered only when the channel has settled. */
static void accept_hello(struct link *link, uint64_t route, const struct message_link_hello *hello)
{
    struct link_neighbour *added = NULL;
    channel_read_events(&link->router); /* of an earlier connection with the same descriptor */
    for (uint32_t i = 0; i < LINK_NEIGHBOURS_MAX; i++) {
        struct link_neighbour *at = &link->neighbours[i];
        if (at->state == LINK_FREE && added == NULL)
            added = at;
        if (at->state != LINK_FREE && span_is(hello->process, at->process))
            at->has_ended = true;
    }
    channel_settle(&link->router);
    if (added == NULL) {
        refuse(link, "too many neighbours", ERR_LIMIT);
        return;
    }
    *added = (struct link_neighbour){.state = LINK_GREETING,
                                     .fd = channel_sender_fd(&link->router),
                                     .queue.route = route,
                                     .heard_ms = link->loop->now_ms};
    note_hello(added, hello);
}

static void on_routed_message(void *owner, uint64_t route, struct span body)
{
    struct link *link = owner;
    struct link_neighbour *from = find_route(link, route);
    struct message message;
    if (!decode(link, body, &message))
        return;
    if (from == NULL && message.type == MESSAGE_LINK_HELLO)
        accept_hello(link, route, &message.link_hello);
    else
        dispatch(link, from, &message);
    if (link->waits_for_readers && from != NULL && is_slow_to_read(from))
        update_pause(link);
}

static const struct channel_handlers router_handlers = {.message = on_routed_message,
                                                        .event = on_disconnected,
                                                        .settled = on_settled,
                                                        .read_ahead = READ_AHEAD};

/* ---- the end that connects ------------------------------------------------------------------- */

/* The directory of the socket is private. But below /tmp others could take its place when it was
 * removed, so both ends check who the other one is (Z7). libzmq reports HOST:UID:GID:PID. */
static bool is_same_user(const struct channel *channel)
{
    char own[24];
    const char *address = channel_sender_property(channel, "Peer-Address");
    const char *user = address != NULL ? strchr(address, ':') : NULL;
    int size = snprintf(own, sizeof own, ":%u:", geteuid());
    return user != NULL && strncmp(user, own, (size_t)size) == 0;
}

static void on_connected(void *owner)
{
    struct link *link = owner;
    link->neighbours[0] =
        (struct link_neighbour){.state = LINK_GREETING, .heard_ms = link->loop->now_ms};
    send_signal(link, &link->neighbours[0], MESSAGE_LINK_HELLO);
}

static void on_connection_lost(void *owner)
{
    struct link *link = owner;
    mark_down(link, &link->neighbours[0], "it hung up");
}

static void on_dialed_message(void *owner, struct span body)
{
    struct link *link = owner;
    struct link_neighbour *from = &link->neighbours[0];
    struct message message;
    if (!decode(link, body, &message))
        return;
    if (message.type == MESSAGE_LINK_CLOSE) {
        hang_up(link, from, "it hung up");
    } else if (from->state == LINK_UP || message.type != MESSAGE_LINK_HELLO) {
        dispatch(link, from, &message);
    } else if (!is_same_user(&link->dialer.channel)) {
        refuse(link, "another user", ERR_DENIED);
    } else {
        note_hello(from, &message.link_hello);
        mark_up(link, from);
    }
}

static const struct dialer_options dialer_options = {.up = on_connected,
                                                     .down = on_connection_lost,
                                                     .message = on_dialed_message,
                                                     .read_ahead = READ_AHEAD,
                                                     .connect_ms = LINK_SILENCE_MS,
                                                     .handshake_ms = LINK_SILENCE_MS,
                                                     .retry_ms = RETRY_MS,
                                                     .retry_max_ms = RETRY_MAX_MS};

/* ---- opening -------------------------------------------------------------------------------- */

/* Each socket of a process may serve a part of its messages. So this checks only that there is a
 * handler at all; the unit test of the table checks that each message has one. */
static void check_handlers(const struct link_options *options)
{
    bool any = false;
    for (unsigned type = 0; type < MESSAGE_TYPE_MAX; type++)
        any = any || options->handlers[type] != NULL;
    assert(any);
}

static void set_up(struct link *link, struct loop *loop, const char *path,
                   const struct link_options *options, void *owner)
{
    check_handlers(options);
    assert(!link->open);
    link->open = true;
    link->loop = loop;
    link->options = options;
    link->owner = owner;
    snprintf(link->endpoint, sizeof link->endpoint, "ipc://%s", path);
    loop_acquire_context(loop);
    loop_add_timer(loop, LINK_ALIVE_MS, LINK_ALIVE_MS, on_tick, link);
    loop_add_push(loop, on_push, link);
}

static enum err open_router(struct link *link)
{
    TRY(channel_open(&link->router, link->loop, true, &router_handlers, link));
    channel_set_option(&link->router, ZMQ_IPC_FILTER_UID, (int)geteuid());
    channel_set_option(&link->router, ZMQ_HANDSHAKE_IVL, LINK_SILENCE_MS);
    return channel_listen(&link->router, link->endpoint);
}

enum err link_bind(struct link *link, struct loop *loop, const char *path,
                   const struct link_options *options, void *owner)
{
    set_up(link, loop, path, options, owner);
    link->binds = true;
    if (open_router(link) == ERR_NONE)
        return ERR_NONE;
    int cause = errno;
    log_error("socket_failed", kv_text("path", path), kv_text("text", strerror(cause)));
    link_close(link);
    errno = cause;
    return ERR_SYSTEM;
}

void link_connect(struct link *link, struct loop *loop, const char *path,
                  const struct link_options *options, void *owner)
{
    set_up(link, loop, path, options, owner);
    enum err err =
        dialer_open(&link->dialer, loop, link->endpoint, NULL, NULL, &dialer_options, link);
    if (err != ERR_NONE)
        log_error("socket_failed", kv_text("path", path), kv_err(err));
}

void link_wait_for_readers(struct link *link)
{
    assert(link->binds && !link->waits_for_readers);
    link->waits_for_readers = true;
    link->pause_timer = loop_add_timer(link->loop, 0, 0, update_pause, link);
}

void link_close(struct link *link)
{
    if (!link->open)
        return;
    for (uint32_t i = 0; i < LINK_NEIGHBOURS_MAX; i++)
        channel_queue_close(&link->neighbours[i].queue);
    channel_close(&link->router, true);
    dialer_close(&link->dialer, true);
    loop_remove(link->loop, link);
    loop_release_context(link->loop);
    *link = (struct link){0};
}
