#include "gateway/http/http_daemons.h"

#include "common/bytes.h"
#include "common/clock.h"
#include "gateway/http/listen_socket.h"

#include <assert.h>
#include <errno.h>
#include <microhttpd.h>
#include <sys/epoll.h>
#include <unistd.h>

enum { ACCEPTS_PER_PASS = 10, ACCEPT_PAUSE_MS = 100 };

static void count_connections(struct http_daemons *daemons, struct http_daemon *at)
{
    daemons->connections -= at->connections;
    at->connections =
        MHD_get_daemon_info(at->daemon, MHD_DAEMON_INFO_CURRENT_CONNECTIONS)->num_connections;
    daemons->connections += at->connections;
}

/* Fills one daemon after the other, because a few connections are served fastest by one. */
static struct http_daemon *choose(struct http_daemons *daemons)
{
    struct http_daemon *best = daemons->at;
    for (uint32_t i = 1; i < daemons->count && best->connections >= HTTP_DAEMON_CONNECTIONS; i++)
        if (daemons->at[i].connections < best->connections)
            best = &daemons->at[i];
    return best;
}

enum err http_daemons_open(struct http_daemons *daemons, int listener, uint32_t limit)
{
    assert(limit > 0);
    daemons->limit = limit;
    daemons->listener = listener;
    daemons->events = epoll_create1(EPOLL_CLOEXEC);
    return daemons->events >= 0 ? ERR_NONE : ERR_SYSTEM;
}

void http_daemons_close(struct http_daemons *daemons)
{
    if (daemons->limit == 0)
        return;
    listen_socket_close(daemons->listener);
    for (uint32_t i = 0; i < daemons->count; i++)
        MHD_stop_daemon(daemons->at[i].daemon);
    if (daemons->events >= 0)
        close(daemons->events);
    *daemons = (struct http_daemons){0};
}

enum err http_daemons_add(struct http_daemons *daemons, struct MHD_Daemon *daemon)
{
    assert(daemons->count < HTTP_DAEMONS_MAX);
    struct epoll_event event = {.events = EPOLLIN, .data.u32 = daemons->count};
    int fd = MHD_get_daemon_info(daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
    daemons->at[daemons->count++] = (struct http_daemon){.daemon = daemon};
    return epoll_ctl(daemons->events, EPOLL_CTL_ADD, fd, &event) == 0 ? ERR_NONE : ERR_SYSTEM;
}

int http_daemons_listener(const struct http_daemons *daemons)
{
    bool accepts = daemons->connections < daemons->limit && clock_now_ms() >= daemons->accept_ms;
    return accepts ? daemons->listener : -1;
}

void http_daemons_accept(struct http_daemons *daemons)
{
    for (int i = 0; i < ACCEPTS_PER_PASS && daemons->connections < daemons->limit; i++) {
        struct sockaddr_storage storage;
        struct sockaddr *address = (struct sockaddr *)&storage;
        socklen_t size = sizeof storage;
        int fd = accept4(daemons->listener, address, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0 && (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM))
            daemons->accept_ms = clock_now_ms() + ACCEPT_PAUSE_MS;
        if (fd < 0)
            return;
        struct http_daemon *at = choose(daemons);
        MHD_add_connection(at->daemon, fd, address, size); /* closes the socket if it fails */
        at->due_ms = 0;
        count_connections(daemons, at);
    }
}

void http_daemons_resume(struct http_daemons *daemons, struct MHD_Connection *connection)
{
    const struct MHD_Daemon *own =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_DAEMON)->daemon;
    MHD_resume_connection(connection);
    for (uint32_t i = 0; i < daemons->count; i++)
        if (daemons->at[i].daemon == own)
            daemons->at[i].due_ms = 0;
}

uint64_t http_daemons_wait_ms(const struct http_daemons *daemons, uint64_t max_ms)
{
    uint64_t now_ms = clock_now_ms(), due_ms = now_ms + max_ms;
    for (uint32_t i = 0; i < daemons->count; i++)
        due_ms = min_u64(due_ms, daemons->at[i].due_ms);
    return due_ms > now_ms ? due_ms - now_ms : 0;
}

void http_daemons_run(struct http_daemons *daemons, bool has_events)
{
    struct epoll_event events[HTTP_DAEMONS_MAX];
    int count = has_events ? epoll_wait(daemons->events, events, HTTP_DAEMONS_MAX, 0) : 0;
    for (int i = 0; i < count; i++)
        daemons->at[events[i].data.u32].due_ms = 0;
    uint64_t now_ms = clock_now_ms();
    for (struct http_daemon *at = daemons->at; at < daemons->at + daemons->count; at++) {
        MHD_UNSIGNED_LONG_LONG wait_ms;
        if (at->due_ms > now_ms)
            continue;
        MHD_run(at->daemon);
        count_connections(daemons, at);
        bool has_timeout = MHD_get_timeout(at->daemon, &wait_ms) == MHD_YES;
        at->due_ms = has_timeout ? now_ms + wait_ms : UINT64_MAX;
    }
}
