/* zmtp_socket_listen.c - the listener of a socket, and the connections that it accepts. */
#include "common/clock.h"
#include "common/log.h"
#include "protocol/zmtp/conn.h"
#include "protocol/zmtp/listener.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <unistd.h>

enum { ACCEPT_MAX = 64, PAUSE_MS = 1000, PATH_CHECK_MS = 1000 };

static loop_drain on_listener;

static bool watch_listener(struct zmtp_socket *socket)
{
    struct epoll_event event = {.events = EPOLLIN, .data.u64 = EVENT_LISTENER};
    if (!socket->handlers->in_loop)
        return epoll_ctl(socket->epoll, EPOLL_CTL_ADD, socket->listener, &event) == 0;
    loop_add_fd(socket->loop, socket->listener, on_listener, socket);
    return true;
}

static void unwatch_listener(struct zmtp_socket *socket)
{
    if (socket->handlers->in_loop)
        loop_remove_fd(socket->loop, socket->listener);
    else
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
    const struct zmtp_socket_handlers *handlers = socket->handlers;
    for (int i = 0; i < ACCEPT_MAX; i++) {
        int fd = accept4(socket->listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0) {
            if (handlers->may_connect == NULL || handlers->may_connect(socket->owner, fd))
                conn_accept(socket, fd);
            else
                close(fd);
            continue;
        }
        if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM)
            stop_accepting(socket);
        return;
    }
}

static uint32_t on_listener(void *owner)
{
    zmtp_socket_accept(owner);
    return 0;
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
                 kv_text("advice", "it is made anew as soon as its directory exists"));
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
