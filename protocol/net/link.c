/* link.c - neighbours: their connections, hello and silence. */
#include "protocol/net/link.h"

#include "common/clock.h"
#include "common/log.h"
#include "protocol/zmtp/zmtp_frame.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

enum { DRAIN_MS = 50, RETRY_MS = 10, RETRY_MAX_MS = 200 };

/* ---- sending ------------------------------------------------------------------------------- */

static enum err send_to(struct link_neighbour *to, const struct message *message)
{
    struct conn *conn = to->conn;
    if (conn == NULL)
        return ERR_CLOSED;
    TRY(conn_check_writable(conn));
    struct bytes *out = zmtp_frame_begin(&conn->zmtp);
    size_t begin = out->size;
    message_encode(message, out);
    assert(out->size - begin <= FRAME_BYTES_MAX);
    enum err err = zmtp_frame_end(&conn->zmtp, false);
    assert(err == ERR_NONE); /* its memory is not soft */
    conn_flush_later(conn);
    return ERR_NONE;
}

enum err link_send(struct link *link, uint32_t neighbour, const struct message *message)
{
    assert(neighbour < LINK_NEIGHBOURS_MAX);
    if (!link->neighbours[neighbour].up)
        return ERR_CLOSED;
    enum err err = send_to(&link->neighbours[neighbour], message);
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
    return link->neighbours[neighbour].up;
}

static void send_signal(struct link *link, struct link_neighbour *to, enum message_type type)
{
    struct message message = {.type = type};
    if (type == MESSAGE_LINK_HELLO) {
        message.link_hello.life = link->options->life;
        message.link_hello.process = SPAN_TEXT(link->options->process);
    }
    enum err err = send_to(to, &message);
    (void)err; /* the neighbour notices the silence */
}

/* ---- neighbours ----------------------------------------------------------------------------- */

static uint32_t slot_of(const struct link *link, const struct link_neighbour *neighbour)
{
    return (uint32_t)(neighbour - link->neighbours);
}

static void mark_down(struct link *link, struct link_neighbour *neighbour, const char *reason)
{
    if (!neighbour->up)
        return;
    neighbour->up = false;
    log_info("link_down", kv_text("neighbour", neighbour->process), kv_text("reason", reason),
             kv_text("path", link->path));
    if (link->options->down != NULL)
        link->options->down(link->owner, slot_of(link, neighbour));
}

static void connect_again(struct link *link)
{
    char endpoint[LINK_PATH_MAX + 8];
    snprintf(endpoint, sizeof endpoint, "ipc://%s", link->path);
    enum err err = conn_connect(&link->socket, &link->server, endpoint, NULL);
    if (err != ERR_NONE)
        log_error("socket_failed", kv_text("path", link->path), kv_err(err));
}

/* Messages that wait for it are lost, as when it dies. */
static void hang_up(struct link *link, struct link_neighbour *neighbour, const char *reason)
{
    mark_down(link, neighbour, reason);
    conn_close(neighbour->conn);
    neighbour->conn = NULL;
    if (!link->binds)
        connect_again(link);
}

static void mark_up(struct link *link, struct link_neighbour *neighbour,
                    const struct message *hello)
{
    if (neighbour->up)
        return;
    struct span process = hello->link_hello.process;
    neighbour->up = true;
    size_t size =
        process.size < sizeof neighbour->process ? process.size : sizeof neighbour->process - 1;
    if (size > 0)
        memcpy(neighbour->process, process.data, size);
    neighbour->process[size] = '\0';
    log_debug("link_up", kv_text("neighbour", neighbour->process),
              kv_u64("life", hello->link_hello.life));
    if (link->binds)
        send_signal(link, neighbour, MESSAGE_LINK_HELLO);
    if (link->options->up != NULL)
        link->options->up(link->owner, slot_of(link, neighbour));
}

static void send_alive(struct link *link, uint64_t now_ms)
{
    link->alive_ms = now_ms;
    for (uint32_t i = 0; i < LINK_NEIGHBOURS_MAX; i++)
        if (link->neighbours[i].up)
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

/* A silent neighbour loses its connection. If it was only paused, both begin anew. */
static void on_tick(void *owner)
{
    struct link *link = owner;
    uint64_t late_ms = link->loop->now_ms - link->tick_ms;
    link->tick_ms = link->loop->now_ms;
    for (uint32_t i = 0; i < LINK_NEIGHBOURS_MAX; i++) {
        struct link_neighbour *at = &link->neighbours[i];
        if (late_ms > 2 * LINK_ALIVE_MS) /* we did not listen: what they said may still wait */
            at->heard_ms = link->loop->now_ms;
        if (at->conn != NULL && link->loop->now_ms - at->heard_ms > LINK_SILENCE_MS)
            hang_up(link, at, "silence");
    }
    send_alive(link, link->loop->now_ms);
}

/* ---- receiving ------------------------------------------------------------------------------ */

static void refuse(struct link *link, const char *reason, enum err err)
{
    if (link->refused++ % 1000 == 0) /* hostile bytes must not fill the log */
        log_warn("refused", kv_text("reason", reason), kv_err(err), kv_u64("count", link->refused));
}

static void dispatch(struct link *link, struct link_neighbour *from, const struct message *message)
{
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

/* The directory of the socket is private. But below /tmp others could take its place when it was
 * removed, so both ends check who the other one is (Z7). */
static bool is_same_user(int fd)
{
    struct ucred peer;
    socklen_t size = sizeof peer;
    return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 && peer.uid == geteuid();
}

static void on_message(void *owner, struct conn *conn, const struct zmtp_message *frames)
{
    struct link *link = owner;
    struct link_neighbour *from = conn->user;
    struct message message;
    enum err err =
        frames->count == 1 ? message_decode(frames->frames[0], &message) : ERR_BAD_MESSAGE;
    link->received++;
    if (err != ERR_NONE) {
        refuse(link, "not a message", err);
        return;
    }
    if (!from->up && !is_same_user(conn->fd)) {
        refuse(link, "another user", ERR_DENIED);
        return;
    }
    if (message.type == MESSAGE_LINK_HELLO)
        mark_up(link, from, &message);
    if (!from->up) {
        refuse(link, "no hello", ERR_BAD_MESSAGE);
        return;
    }
    from->heard_ms = link->loop->now_ms;
    if (message.type != MESSAGE_LINK_HELLO && message.type != MESSAGE_LINK_ALIVE)
        dispatch(link, from, &message);
}

/* ---- connections ---------------------------------------------------------------------------- */

static bool may_connect(void *owner, int fd)
{
    struct link *link = owner;
    bool is_own = is_same_user(fd), has_place = link->socket.accepted < LINK_NEIGHBOURS_MAX;
    if (!is_own)
        refuse(link, "another user", ERR_DENIED);
    else if (!has_place)
        refuse(link, "too many neighbours", ERR_LIMIT);
    return is_own && has_place;
}

/* A process that dies during the handshake is not worth a line in the log. */
static void note_broken(struct link *link, enum err err)
{
    if (err != ERR_CLOSED && err != ERR_TIMEOUT)
        refuse(link, "not a frame", err);
}

static void on_refused(void *owner, enum err err)
{
    note_broken(owner, err);
}

static struct link_neighbour *free_slot(struct link *link)
{
    uint32_t i = 0;
    while (link->neighbours[i].conn != NULL)
        i++;
    assert(i < LINK_NEIGHBOURS_MAX); /* may_connect counts */
    return &link->neighbours[i];
}

static void on_up(void *owner, struct conn *conn)
{
    struct link *link = owner;
    struct link_neighbour *neighbour = free_slot(link);
    *neighbour = (struct link_neighbour){.conn = conn, .heard_ms = link->loop->now_ms};
    conn->user = neighbour;
    if (!link->binds)
        send_signal(link, neighbour, MESSAGE_LINK_HELLO);
}

static void on_down(void *owner, struct conn *conn, enum err err)
{
    struct link *link = owner;
    struct link_neighbour *neighbour = conn->user;
    neighbour->conn = NULL;
    note_broken(link, err);
    mark_down(link, neighbour, err == ERR_CLOSED ? "it hung up" : "not a frame");
}

static const struct zmtp_options accepts = {
    .type = "ROUTER", .listens = true, .frame_max = FRAME_BYTES_MAX};
static const struct zmtp_options connects = {.type = "DEALER", .frame_max = FRAME_BYTES_MAX};
static const struct zmtp_socket_handlers socket_handlers = {
    .name = "link",
    .accept_options = &accepts,
    .connect_options = &connects,
    .waiting_max = LINK_WAITING_MAX,
    .handshake_ms = LINK_SILENCE_MS,
    .retry_ms = RETRY_MS,
    .retry_max_ms = RETRY_MAX_MS,
    .in_loop = true,
    .turn_ms = DRAIN_MS,
    .may_connect = may_connect,
    .refused = on_refused,
    .message = on_message,
    .up = on_up,
    .down = on_down,
};

/* ---- opening -------------------------------------------------------------------------------- */

void link_flush(struct link *link)
{
    zmtp_socket_flush(&link->socket);
}

/* Each socket of a process may serve a part of its messages. So this checks only that there is a
 * handler at all; the unit test of the table checks that each message has one. */
static void check_handlers(const struct link_options *options)
{
    bool any = false;
    for (unsigned type = 0; type < MESSAGE_TYPE_MAX; type++)
        any = any || options->handlers[type] != NULL;
    assert(any);
}

static enum err set_up(struct link *link, struct loop *loop, const char *path,
                       const struct link_options *options, void *owner)
{
    check_handlers(options);
    assert(!link->open);
    link->open = true;
    link->loop = loop;
    link->options = options;
    link->owner = owner;
    snprintf(link->path, sizeof link->path, "%s", path);
    loop_add_timer(loop, LINK_ALIVE_MS, LINK_ALIVE_MS, on_tick, link);
    return zmtp_socket_open(&link->socket, &socket_handlers, NULL, loop, link);
}

enum err link_bind(struct link *link, struct loop *loop, const char *path,
                   const struct link_options *options, void *owner)
{
    char endpoint[ADDRESS_TEXT_MAX];
    enum err err = set_up(link, loop, path, options, owner);
    link->binds = true;
    snprintf(endpoint, sizeof endpoint, "ipc://%s", path);
    if (err == ERR_NONE)
        err = zmtp_socket_listen(&link->socket, endpoint);
    if (err == ERR_NONE)
        return ERR_NONE;
    log_error("socket_failed", kv_text("path", path), kv_text("text", strerror(errno)));
    link_close(link);
    return ERR_SYSTEM;
}

void link_connect(struct link *link, struct loop *loop, const char *path,
                  const struct link_options *options, void *owner)
{
    enum err err = set_up(link, loop, path, options, owner);
    assert(err == ERR_NONE); /* a socket that the loop polls needs no descriptor */
    connect_again(link);
}

void link_close(struct link *link)
{
    if (!link->open)
        return;
    zmtp_socket_close(&link->socket);
    loop_remove(link->loop, link);
    *link = (struct link){0};
}
