#include "gateway/http/http_loop.h"

#include "gateway/http/http_request.h"

#include <microhttpd.h>
#include <poll.h>
#include <sys/epoll.h>
#include <unistd.h>

enum { WAIT_MAX_MS = 200, HANGUPS_MAX = 64, OWN_FDS = 3 };

static int socket_of(const struct http_request *request)
{
    return MHD_get_connection_info(request->connection, MHD_CONNECTION_INFO_CONNECTION_FD)
        ->connect_fd;
}

static void report_hangups(struct http_loop *loop)
{
    struct epoll_event events[HANGUPS_MAX];
    int count = epoll_wait(loop->hangups, events, HANGUPS_MAX, 0);
    for (int i = 0; i < count; i++) {
        struct http_request *request = events[i].data.ptr;
        request->on_hangup(request);
    }
}

static void resume_all(struct http_loop *loop)
{
    struct http_request *request;
    while ((request = queue_pop(&loop->resumed)) != NULL)
        MHD_resume_connection(request->connection);
}

static int wait_ms(struct http_loop *loop)
{
    MHD_UNSIGNED_LONG_LONG due_ms;
    bool is_due = MHD_get_timeout(loop->daemon, &due_ms) == MHD_YES && due_ms < WAIT_MAX_MS;
    return is_due ? (int)due_ms : WAIT_MAX_MS;
}

static int run(void *self)
{
    struct http_loop *loop = self;
    struct pollfd fds[OWN_FDS + LINGERING_MAX] = {
        {loop->hangups, POLLIN, 0},
        {queue_fd(&loop->resumed), POLLIN, 0},
        {MHD_get_daemon_info(loop->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd, POLLIN, 0},
    };
    while (!__atomic_load_n(&loop->stops, __ATOMIC_RELAXED)) {
        nfds_t count = OWN_FDS + lingering_fds(&loop->lingering, fds + OWN_FDS);
        if (poll(fds, count, wait_ms(loop)) > 0 && fds[0].revents != 0)
            report_hangups(loop);
        resume_all(loop);
        MHD_run(loop->daemon); /* never waits */
        lingering_drain(&loop->lingering);
    }
    return 0;
}

enum err http_loop_open(struct http_loop *loop, struct MHD_Daemon *daemon)
{
    loop->hangups = epoll_create1(EPOLL_CLOEXEC);
    if (loop->hangups < 0)
        return ERR_SYSTEM;
    loop->daemon = daemon;
    TRY(queue_open(&loop->resumed, SIZE_MAX));
    return worker_start(&loop->worker, "http", run, loop);
}

void http_loop_close(struct http_loop *loop)
{
    if (loop->daemon == NULL)
        return;
    __atomic_store_n(&loop->stops, true, __ATOMIC_RELAXED);
    worker_join(&loop->worker);
    queue_close(&loop->resumed);
    lingering_close(&loop->lingering);
    close(loop->hangups);
    loop->daemon = NULL;
}

void http_loop_resume(struct http_loop *loop, struct http_request *request)
{
    queue_push_now(&loop->resumed, request, 0);
}

void http_loop_linger(struct http_loop *loop, struct http_request *request)
{
    lingering_add(&loop->lingering, socket_of(request));
}

/* If the kernel has no room for the watch, the request still ends at its deadline. */
void http_loop_watch(struct http_loop *loop, struct http_request *request)
{
    struct epoll_event event = {.events = EPOLLRDHUP | EPOLLET, .data.ptr = request};
    epoll_ctl(loop->hangups, EPOLL_CTL_ADD, socket_of(request), &event);
}

void http_loop_unwatch(struct http_loop *loop, struct http_request *request)
{
    epoll_ctl(loop->hangups, EPOLL_CTL_DEL, socket_of(request), NULL);
}
