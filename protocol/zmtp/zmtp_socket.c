/* zmtp_socket.c - what arrives, heartbeats, and the turns of the loop. */
#include "protocol/zmtp/zmtp_socket.h"

#include "common/clock.h"
#include "common/log.h"
#include "protocol/zmtp/conn.h"
#include "protocol/zmtp/conn_turns.h"
#include "protocol/zmtp/listener.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum { EVENTS_MAX = 64, TURN_US = 3000, CURVE_ROUND_TRIPS = 2 };

enum {
    HANDSHAKE_EVENTS_MAX = 8,
    HANDSHAKE_RECHECK_MS = 1000,
    HANDSHAKE_MAX_MS = 120000,
};

/* ---- receiving ------------------------------------------------------------------------------- */

static void receive(struct conn *conn)
{
    if (conn_defer_handshake(conn))
        return;
    conn_set_ready(conn);
    conn_receive(conn);
}

/* epoll reports a reset also for a paused connection, whose requests can get no reply then. */
static void on_input(struct conn *conn, uint32_t events)
{
    if (conn->is_paused && (events & (EPOLLHUP | EPOLLERR)))
        conn_end(conn, ERR_CLOSED);
    else if (conn->group == NULL)
        receive(conn);
    else if (!conn->is_paused)
        conn_turns_on_readable(conn);
}

static void on_event(struct zmtp_socket *socket, const struct epoll_event *event)
{
    struct conn *conn = event->data.u64 == EVENT_OTHER ? NULL : conn_find(socket, event->data.u64);
    if (event->data.u64 == EVENT_LISTENER)
        zmtp_socket_accept(socket);
    else if (conn != NULL && conn->state == CONN_CONNECTING)
        conn_on_connected(conn);
    else if (conn != NULL && conn->state == CONN_OPEN) {
        if (event->events & EPOLLOUT)
            conn_flush_later(conn);
        if (event->events & ~(uint32_t)EPOLLOUT)
            on_input(conn, event->events);
    }
}

/* Returns their number. */
static int handle_events(struct zmtp_socket *socket, int epoll, int most, uint32_t wait_ms)
{
    struct epoll_event events[EVENTS_MAX];
    int count = epoll_wait(epoll, events, most, (int)wait_ms);
    for (int i = 0; i < count; i++)
        on_event(socket, &events[i]);
    return count;
}

void zmtp_socket_wait(struct zmtp_socket *socket, uint32_t wait_ms)
{
    handle_events(socket, socket->epoll, EVENTS_MAX, wait_ms);
}

/* False: the handler closed the connection. */
static bool report_up(struct conn *conn)
{
    struct zmtp_socket *socket = conn->socket;
    uint64_t id = conn->id;
    if (conn->up || conn->zmtp.step != ZMTP_READY)
        return true;
    conn_set_up(conn);
    conn->failure = NULL;
    conn->retry_ms = socket->handlers->retry_ms;
    conn->unproven = conn->refusals = 0;
    if (!conn->zmtp.knows_ping)
        conn_keep_alive(conn);
    motion_note_round_trip(&conn->motion, sub_or_zero(conn->received_ms, conn->began_ms) /
                                              (conn->zmtp.secure ? CURVE_ROUND_TRIPS : 1));
    conn_silence_schedule(conn, conn->heard_ms);
    if (socket->handlers->up != NULL)
        socket->handlers->up(socket->owner, conn);
    return conn_find(socket, id) == conn;
}

bool zmtp_socket_receive(struct zmtp_socket *socket, struct conn **from,
                         struct zmtp_message *message)
{
    socket->lending = NULL;
    for (struct conn *conn; (conn = socket->ready) != NULL;) {
        enum err err = conn_next(conn, message);
        if ((err == ERR_NONE || err == ERR_NOT_FOUND) && !report_up(conn))
            continue;
        if (err == ERR_NONE) {
            socket->lending = *from = conn;
            return true;
        }
        conn_clear_ready(conn);
        conn_end_delivery(conn, err);
    }
    return false;
}

/* ---- ticks ----------------------------------------------------------------------------------- */

/* In a storm of connections, the delay is ours. To close those that wait would waste the work that
 * was spent on them, and their clients would take it for a rejection of their keys. */
static bool waits_for_us(const struct conn *conn, uint64_t now_ms)
{
    int unread = 0;
    return conn->accepted && now_ms < conn->began_ms + HANDSHAKE_MAX_MS &&
           (now_ms < conn->heard_ms + conn->socket->handlers->handshake_ms ||
            (ioctl(conn->fd, FIONREAD, &unread) == 0 && unread > 0));
}

static void tick(struct conn *conn, uint64_t now_ms)
{
    uint64_t until_ms = conn_handshake_due_ms(conn);
    bool waits = conn->state == CONN_CLOSED || conn->state == CONN_LOOKUP;
    if (conn->up)
        conn_heartbeat_tick(conn, now_ms);
    else if (waits && now_ms < conn->due_ms)
        conn_timers_set(conn, conn->due_ms);
    else if (conn->state == CONN_CLOSED)
        conn_try_connect(conn);
    else if (conn->state == CONN_LOOKUP)
        conn_check_lookup(conn);
    else if (now_ms < until_ms)
        conn_timers_set(conn, until_ms);
    else if (waits_for_us(conn, now_ms))
        conn_timers_set(conn, now_ms + HANDSHAKE_RECHECK_MS);
    else
        conn_end(conn, ERR_TIMEOUT);
}

static void tick_due(struct zmtp_socket *socket, uint64_t now_ms)
{
    struct conn *conn = conn_timers_first(socket);
    for (uint32_t left = socket->timed_count; left > 0 && conn != NULL && conn->tick_ms <= now_ms;
         left--, conn = conn_timers_first(socket)) {
        conn_timers_cancel(conn);
        tick(conn, now_ms);
    }
    if (conn != NULL)
        conn_schedule_tick(socket, conn->tick_ms);
}

/* Logged when the first ones are complete, and each time their number has doubled. */
static void report_unfinished(struct zmtp_socket *socket, uint64_t now_ms)
{
    if (socket->unfinished == socket->unfinished_reported ||
        socket->unfinished < 2 * socket->unfinished_reported)
        return;
    if (now_ms < socket->unfinished_due_ms) {
        conn_schedule_tick(socket, socket->unfinished_due_ms);
        return;
    }
    socket->unfinished_reported = socket->unfinished;
    log_warn("strangers_refused", kv_text("port", socket->handlers->name),
             kv_u64("count", socket->unfinished),
             kv_text("advice", "this port accepts REQ and DEALER sockets; check the client's "
                               "socket type, whether it uses CURVE, and its server key"));
}

/* This process was paused or busy: time in which it received nothing is no silence of the peers. */
static void discount_pause(struct zmtp_socket *socket, uint64_t now_ms, uint64_t late_ms)
{
    for (uint32_t slot = 0; slot < socket->slot_count; slot++) {
        struct conn *conn = conn_slots(socket)[slot].conn;
        if (conn != NULL)
            conn->heard_ms = conn->heard_ms + late_ms < now_ms ? conn->heard_ms + late_ms : now_ms;
    }
}

void zmtp_socket_tick(struct zmtp_socket *socket)
{
    uint64_t now_ms = clock_now_ms();
    if (now_ms > socket->due_ms && now_ms - socket->due_ms >= socket->handlers->heartbeat_ms)
        discount_pause(socket, now_ms, now_ms - socket->due_ms);
    socket->lending = NULL;
    socket->due_ms = UINT64_MAX;
    zmtp_socket_accept_again(socket, now_ms);
    zmtp_socket_keep_path(socket, now_ms);
    tick_due(socket, now_ms);
    report_unfinished(socket, now_ms);
}

void zmtp_socket_flush(struct zmtp_socket *socket)
{
    for (struct conn *conn; (conn = socket->to_flush) != NULL;) {
        conn_cancel_flush(conn);
        if (conn->state == CONN_OPEN)
            conn_flush(conn);
    }
}

/* ---- opening --------------------------------------------------------------------------------- */

/* Returns true if there may be more events. */
static bool drain(struct zmtp_socket *socket, int epoll, int most)
{
    struct zmtp_message message;
    struct conn *from;
    int count = handle_events(socket, epoll, most, 0);
    while (zmtp_socket_receive(socket, &from, &message))
        socket->handlers->message(socket->owner, from, &message);
    return count == most;
}

/* The descriptor stays readable as long as there is more. */
static uint32_t drain_for_a_turn(struct zmtp_socket *socket, int epoll, int most)
{
    if (!drain(socket, epoll, most))
        return 0;
    uint64_t until_us = clock_thread_us() + TURN_US;
    while (drain(socket, epoll, most) && clock_thread_us() < until_us)
        continue;
    return 0;
}

static uint32_t on_epoll(void *owner)
{
    struct zmtp_socket *socket = owner;
    return drain_for_a_turn(socket, socket->epoll, EVENTS_MAX);
}

static uint32_t on_handshakes(void *owner)
{
    struct zmtp_socket *socket = owner;
    return drain_for_a_turn(socket, socket->handshakes, HANDSHAKE_EVENTS_MAX);
}

static uint32_t on_background(void *owner)
{
    struct zmtp_socket *socket = owner;
    return drain_for_a_turn(socket, socket->background, HANDSHAKE_EVENTS_MAX);
}

static void on_timer(void *owner)
{
    zmtp_socket_tick(owner);
}

static void on_turn_timer(void *owner)
{
    conn_turns_continue(owner);
}

static void on_push(void *owner)
{
    zmtp_socket_flush(owner);
}

enum err zmtp_socket_open(struct zmtp_socket *socket, const struct zmtp_socket_handlers *handlers,
                          const struct keys *keys, struct loop *loop, void *owner)
{
    assert(socket->handlers == NULL);
    *socket =
        (struct zmtp_socket){.handlers = handlers, .keys = keys, .owner = owner, .loop = loop};
    socket->listener = socket->handshakes = socket->background = -1;
    socket->due_ms = UINT64_MAX;
    socket->ready_last = &socket->ready;
    socket->slots.soft =
        (handlers->connect_options != NULL ? handlers->connect_options : handlers->accept_options)
            ->soft;
    socket->epoll = epoll_create1(EPOLL_CLOEXEC);
    if (socket->epoll < 0)
        return ERR_SYSTEM;
    if (loop == NULL)
        return ERR_NONE;
    loop_add_fd(loop, socket->epoll, on_epoll, socket);
    loop_add_push(loop, on_push, socket);
    socket->timer = loop_add_timer(loop, 0, 0, on_timer, socket);
    socket->turn_timer = loop_add_timer(loop, 0, 0, on_turn_timer, socket);
    if (keys == NULL || handlers->accept_options == NULL)
        return ERR_NONE;
    socket->handshakes = epoll_create1(EPOLL_CLOEXEC);
    socket->background = epoll_create1(EPOLL_CLOEXEC);
    if (socket->handshakes < 0 || socket->background < 0)
        return ERR_SYSTEM;
    loop_add_fd(loop, socket->handshakes, on_handshakes, socket);
    loop_add_fd(loop, socket->background, on_background, socket);
    return ERR_NONE;
}

void zmtp_socket_watch(struct zmtp_socket *socket, int fd)
{
    struct epoll_event event = {.events = EPOLLIN, .data.u64 = EVENT_OTHER};
    /* If this fails, zmtp_socket_wait still ends in time. */
    epoll_ctl(socket->epoll, EPOLL_CTL_ADD, fd, &event);
}

void zmtp_socket_close(struct zmtp_socket *socket)
{
    if (socket->handlers == NULL)
        return;
    socket->lending = NULL;
    for (uint32_t slot = 0; slot < socket->slot_count; slot++)
        if (conn_slots(socket)[slot].conn != NULL)
            conn_close(conn_slots(socket)[slot].conn);
    if (socket->loop != NULL)
        loop_remove(socket->loop, socket);
    if (socket->listener >= 0)
        close(socket->listener);
    if (socket->path[0] != '\0')
        unlink(socket->path);
    if (socket->epoll >= 0)
        close(socket->epoll);
    if (socket->handshakes >= 0)
        close(socket->handshakes);
    if (socket->background >= 0)
        close(socket->background);
    bytes_close(&socket->slots);
    *socket = (struct zmtp_socket){0};
}

/* ---- listening ------------------------------------------------------------------------------- */

/* The listener of a socket, and the connections that it accepts. */

enum { ACCEPT_MAX = 256, PAUSE_MS = 1000, PATH_CHECK_MS = 1000 };

static bool watch_listener(struct zmtp_socket *socket)
{
    struct epoll_event event = {.events = EPOLLIN, .data.u64 = EVENT_LISTENER};
    return epoll_ctl(socket->epoll, EPOLL_CTL_ADD, socket->listener, &event) == 0;
}

static void unwatch_listener(struct zmtp_socket *socket)
{
    epoll_ctl(socket->epoll, EPOLL_CTL_DEL, socket->listener, NULL);
}

/* No descriptor is free. A listener that is still polled would wake the loop without end. */
static void stop_accepting(struct zmtp_socket *socket)
{
    log_warn("accept_failed", kv_text("port", socket->handlers->name),
             kv_text("text", strerror(errno)),
             kv_text("advice", "raise the limit of open files (ulimit -n, LimitNOFILE=)"));
    socket->paused_until_ms = clock_now_ms() + PAUSE_MS;
    unwatch_listener(socket);
    conn_schedule_tick(socket, socket->paused_until_ms);
}

void zmtp_socket_accept(struct zmtp_socket *socket)
{
    for (int i = 0; i < ACCEPT_MAX; i++) {
        int fd = accept4(socket->listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0) {
            conn_accept(socket, fd);
            continue;
        }
        if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM)
            stop_accepting(socket);
        return;
    }
}

void zmtp_socket_accept_again(struct zmtp_socket *socket, uint64_t now_ms)
{
    bool due = now_ms >= socket->paused_until_ms;
    if (socket->paused_until_ms == 0)
        return;
    if (due && watch_listener(socket))
        socket->paused_until_ms = 0;
    else
        conn_schedule_tick(socket, due ? now_ms + PAUSE_MS : socket->paused_until_ms);
}

/* ---- opening --------------------------------------------------------------------------------- */

enum err zmtp_socket_listen(struct zmtp_socket *socket, const char *endpoint)
{
    char bound[ADDRESS_TEXT_MAX];
    assert(socket->listener < 0 && socket->handlers->accept_options != NULL);
    TRY(listener_open(endpoint, &socket->listener));
    listener_endpoint(socket->listener, bound);
    if (strncmp(bound, "ipc://", 6) == 0 && bound[6] != '@')
        snprintf(socket->path, sizeof socket->path, "%.107s", bound + strlen("ipc://"));
    if (!watch_listener(socket))
        return ERR_SYSTEM;
    zmtp_socket_keep_path(socket, clock_now_ms());
    return ERR_NONE;
}

/* ---- a path that others remove --------------------------------------------------------------- */

/* Connections that wait at the old listener are accepted first. */
static void replace_listener(struct zmtp_socket *socket, int fd, uint64_t now_ms)
{
    zmtp_socket_accept(socket);
    unwatch_listener(socket);
    close(socket->listener);
    socket->listener = fd;
    socket->paused_until_ms = now_ms;
    zmtp_socket_accept_again(socket, now_ms);
}

static void make_path_anew(struct zmtp_socket *socket, uint64_t now_ms)
{
    int fd;
    if (!socket->path_is_lost)
        log_warn("socket_removed", kv_text("path", socket->path),
                 kv_text("advice", "it is created again as soon as its directory exists"));
    socket->path_is_lost = listener_open_again(socket->listener, &fd) != ERR_NONE;
    if (!socket->path_is_lost)
        replace_listener(socket, fd, now_ms);
}

void zmtp_socket_keep_path(struct zmtp_socket *socket, uint64_t now_ms)
{
    if (socket->path[0] == '\0')
        return;
    if (now_ms >= socket->path_due_ms) {
        socket->path_due_ms = now_ms + PATH_CHECK_MS;
        if (access(socket->path, F_OK) != 0 && errno == ENOENT)
            make_path_anew(socket, now_ms);
    }
    conn_schedule_tick(socket, socket->path_due_ms);
}

void zmtp_socket_endpoint(const struct zmtp_socket *socket, char text[ADDRESS_TEXT_MAX])
{
    listener_endpoint(socket->listener, text);
}
