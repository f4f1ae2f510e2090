/* web_server_kit.h - a web server for one file, that does what the test wants to be wrong. */
#ifndef TESTS_KIT_WEB_SERVER_KIT_H
#define TESTS_KIT_WEB_SERVER_KIT_H

#include "tests/kit/steady_clock_kit.h"
#include "tests/kit/test.h"

#include <arpa/inet.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

struct web_server {
    int listener;
    char url[64];
    const char *body;
    size_t size;
    pthread_t thread;
    atomic_bool stop, no_ranges;
    atomic_int status;    /* instead of the file */
    atomic_int cut_after; /* bytes of a body; 0: it is sent whole */
    atomic_int stalls;    /* so many replies stop there, but the connection stays open */
    atomic_int requests, ranges;
};

static inline void send_text(int fd, const char *data, size_t size)
{
    while (size > 0) {
        ssize_t sent = send(fd, data, size, MSG_NOSIGNAL);
        if (sent <= 0)
            return;
        data += sent;
        size -= (size_t)sent;
    }
}

static inline void answer_request(struct web_server *server, int fd)
{
    char request[2048] = "", head[256];
    size_t got = 0, from = 0;
    while (strstr(request, "\r\n\r\n") == NULL && got + 1 < sizeof request) {
        ssize_t more = recv(fd, request + got, sizeof request - 1 - got, 0);
        if (more <= 0)
            return;
        got += (size_t)more;
        request[got] = '\0';
    }
    atomic_fetch_add(&server->requests, 1);
    const char *range = strstr(request, "Range: bytes=");
    int status = atomic_load(&server->status), cut = atomic_load(&server->cut_after);
    if (range != NULL)
        atomic_fetch_add(&server->ranges, 1);
    if (range != NULL && !atomic_load(&server->no_ranges))
        from = strtoul(range + strlen("Range: bytes="), NULL, 10);
    if (status != 0) {
        snprintf(head, sizeof head, "HTTP/1.1 %d no\r\nContent-Length: 0\r\n\r\n", status);
        send_text(fd, head, strlen(head));
        return;
    }
    size_t left = server->size - from;
    if (from > 0)
        snprintf(head, sizeof head,
                 "HTTP/1.1 206 Partial Content\r\nContent-Range: bytes %zu-%zu/%zu\r\n"
                 "Content-Length: %zu\r\n\r\n",
                 from, server->size - 1, server->size, left);
    else
        snprintf(head, sizeof head, "HTTP/1.1 200 OK\r\nContent-Length: %zu\r\n\r\n", left);
    send_text(fd, head, strlen(head));
    send_text(fd, server->body + from, cut > 0 && (size_t)cut < left ? (size_t)cut : left);
    if (atomic_load(&server->stalls) > 0 && atomic_fetch_sub(&server->stalls, 1) > 0)
        (void)recv(fd, request, sizeof request, 0); /* until the client has had enough */
}

static inline void *run_web_server(void *self)
{
    struct web_server *server = self;
    struct pollfd ready = {.fd = server->listener, .events = POLLIN};
    steady_clock_join();
    while (!atomic_load(&server->stop)) {
        if (poll(&ready, 1, 10) <= 0)
            continue;
        int fd = accept(server->listener, NULL, NULL);
        answer_request(server, fd);
        close(fd);
    }
    steady_clock_leave();
    return NULL;
}

static inline void web_server_start(struct web_server *server, const char *body, size_t size)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t length = sizeof address;
    server->body = body;
    server->size = size;
    server->listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    CHECK(bind(server->listener, (struct sockaddr *)&address, length) == 0);
    CHECK(listen(server->listener, 8) == 0);
    CHECK(getsockname(server->listener, (struct sockaddr *)&address, &length) == 0);
    snprintf(server->url, sizeof server->url, "http://127.0.0.1:%d/file", ntohs(address.sin_port));
    CHECK(pthread_create(&server->thread, NULL, run_web_server, server) == 0);
}

static inline void web_server_stop(struct web_server *server)
{
    atomic_store(&server->stop, true);
    pthread_join(server->thread, NULL);
    close(server->listener);
}

#endif
