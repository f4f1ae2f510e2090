/* link_kit.h - two processes of a node in one test: each has a loop of its own, and a link. */
#ifndef TESTS_KIT_LINK_KIT_H
#define TESTS_KIT_LINK_KIT_H

#include "protocol/net/link.h"

#include "common/clock.h"
#include "tests/kit/steady_clock_kit.h"
#include "tests/kit/test.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

struct end {
    struct loop loop;
    struct link link;
    struct link_options options;
    uint32_t ups, downs, commits, feeds;
    uint32_t downs_at_up, commits_at_down; /* at the last of each */
    uint64_t last_index;
    uint32_t pause_ms; /* that the handler of a COMMIT takes */
};

static void on_up(void *owner, uint32_t neighbour)
{
    struct end *end = owner;
    end->ups++;
    end->downs_at_up = end->downs;
}

static void on_down(void *owner, uint32_t neighbour)
{
    struct end *end = owner;
    end->downs++;
    end->commits_at_down = end->commits;
}

static enum err on_commit(void *owner, uint32_t neighbour, const struct message *message)
{
    struct end *end = owner;
    end->commits++;
    end->last_index = message->commit.index;
    usleep(end->pause_ms * 1000);
    return ERR_NONE;
}

/* A message larger than the kernel holds for a socket; NULL unless a test fills it. */
#define LARGE MiB(8)
static uint8_t *large;

static enum err on_feed(void *owner, uint32_t neighbour, const struct message *message)
{
    ((struct end *)owner)->feeds +=
        large != NULL && span_equal(message->feed.effects, SPAN(large, LARGE));
    return ERR_NONE;
}

static link_handler *const handlers[MESSAGE_TYPE_MAX] = {ON(COMMIT, on_commit), ON(FEED, on_feed)};

static char path[64];

/* For tests that are not about silence: on a busy machine, a neighbour may be late by seconds. */
static inline void ignore_silence(void *owner)
{
    struct end *end = owner;
    for (uint32_t i = 0; i < LINK_NEIGHBOURS_MAX; i++)
        end->link.neighbours[i].heard_ms = end->loop.now_ms;
}

static inline void open_end(struct end *end, bool binds, uint64_t life)
{
    *end = (struct end){.options = {"test", handlers, on_up, on_down, life}};
#ifdef LINK_KIT_IGNORES_SILENCE
    loop_set_flush(&end->loop, ignore_silence, end);
#endif
    if (binds)
        CHECK(link_bind(&end->link, &end->loop, path, &end->options, end) == ERR_NONE);
    else
        link_connect(&end->link, &end->loop, path, &end->options, end);
}

/* Turns both loops until the condition holds; a deadline, not a hope. */
#define UNTIL(a, b, condition)                                     \
    for (uint64_t until = clock_now_ms() + 20000; !(condition);) { \
        CHECK(clock_now_ms() < until);                             \
        loop_turn(&(a)->loop, 1);                                  \
        loop_turn(&(b)->loop, 1);                                  \
    }

static inline void open_both(struct end *server, struct end *client)
{
    open_end(server, true, 1);
    open_end(client, false, 2);
    UNTIL(server, client, server->ups == 1 && client->ups == 1);
}

static inline void close_both(struct end *server, struct end *client)
{
    link_close(&client->link);
    link_close(&server->link);
}

/* Until it has lost its neighbour, which does not turn. */
static inline void turn_alone(struct end *end)
{
    for (uint64_t until = clock_now_ms() + 20000; end->downs == 0;) {
        CHECK(clock_now_ms() < until);
        loop_turn(&end->loop, 50);
    }
}

static inline void send_commit(struct end *end, uint64_t index)
{
    struct message message = {.type = MESSAGE_COMMIT, .commit = {index, 1}};
    CHECK(link_send(&end->link, 0, &message) == ERR_NONE);
}

static inline enum err send_large(struct end *end)
{
    struct message message = {.type = MESSAGE_FEED, .feed.effects = SPAN(large, LARGE)};
    return link_send(&end->link, 0, &message);
}

/* ---- bytes by hand --------------------------------------------------------------------------- */

static inline int raw_connect(void)
{
    struct sockaddr_un at = {.sun_family = AF_UNIX};
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    snprintf(at.sun_path, sizeof at.sun_path, "%s", path);
    CHECK(fd >= 0 && connect(fd, (struct sockaddr *)&at, sizeof at) == 0);
    return fd;
}

static inline void raw_send(int fd, struct span bytes)
{
    CHECK(send(fd, bytes.data, bytes.size, MSG_NOSIGNAL) == (ssize_t)bytes.size);
}

static inline void raw_receive(int fd, uint8_t *bytes, size_t size)
{
    for (size_t at = 0; at < size; at++) {
        CHECK(poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 20000) == 1);
        CHECK(recv(fd, bytes + at, 1, 0) == 1);
    }
}

/* The handshake of a DEALER. The I/O thread of the other end answers it, so no loop has to turn. */
static inline int raw_greeted(void)
{
    static const uint8_t greeting[64] = {0xff, [9] = 0x7f, 3, 1, 'N', 'U', 'L', 'L'};
    static const char ready[] = "\x04\x1c\5READY\x0bSocket-Type\0\0\0\6DEALER";
    uint8_t received[256];
    int fd = raw_connect();
    raw_send(fd, SPAN(greeting, sizeof greeting));
    raw_receive(fd, received, sizeof greeting + 2);
    raw_receive(fd, received, received[sizeof greeting + 1]);
    raw_send(fd, SPAN(ready, sizeof ready - 1));
    return fd;
}

/* A message as a short frame. */
static inline void add_message(struct bytes *wire, const struct message *message)
{
    SCOPED(bytes) body = {0};
    message_encode(message, &body);
    uint8_t head[2] = {0, (uint8_t)body.size};
    CHECK(body.size < 256);
    bytes_append(wire, head, sizeof head);
    bytes_append_span(wire, bytes_span(&body));
}

/* A process of an earlier release, which has sent its hello. */
static inline int raw_neighbour(const char *process, uint64_t life)
{
    SCOPED(bytes) wire = {0};
    int fd = raw_greeted();
    add_message(&wire, &(struct message){.type = MESSAGE_LINK_HELLO,
                                         .link_hello = {life, SPAN_TEXT(process)}});
    raw_send(fd, bytes_span(&wire));
    return fd;
}

static inline bool is_closed(int fd)
{
    uint8_t bytes[4096];
    ssize_t size = recv(fd, bytes, sizeof bytes, MSG_DONTWAIT);
    return size == 0 || (size < 0 && errno == ECONNRESET);
}

/* Turns until the peer has hung up on this descriptor. */
static inline void expect_hang_up(struct end *server, struct end *client, int fd)
{
    UNTIL(server, client, is_closed(fd));
    close(fd);
}

/* ---- running --------------------------------------------------------------------------------- */

static char directory[] = "/tmp/link-XXXXXX";

#define LINK_TEST_MAIN(...)                                         \
    int main(void)                                                  \
    {                                                               \
        const struct CMUnitTest listed[] = {__VA_ARGS__};           \
        tests_set_fixtures(listed, sizeof listed / sizeof *listed); \
        if (mkdtemp(directory) == NULL)                             \
            return 1;                                               \
        snprintf(path, sizeof path, "%s/x.ipc", directory);         \
        int failed = tests_run(NULL, NULL);                         \
        return rmdir(directory) == 0 && failed == 0 ? 0 : 1;        \
    }

#endif
