/* loop.h - the event loop of a thread.
 *
 * Each turn drains the sources that are ready, runs the timers that are due, flushes once, and
 * sleeps if nothing is left to do. A source is a file descriptor or a ZeroMQ socket (void *, so
 * that only loop.c includes <zmq.h>).
 *
 * A ZeroMQ socket is ready when its descriptor ZMQ_FD is. That descriptor is edge-triggered: it
 * reports new events, not waiting messages. So a drain function reads until the socket is empty (or
 * returns LOOP_DRAIN_MAX), and whoever sends on a socket that also receives calls loop_touch
 * afterwards, because sending can consume the event. */
#ifndef COMMON_LOOP_H
#define COMMON_LOOP_H

#include "common/err.h"

#include <stdint.h>

enum { LOOP_SOURCES_MAX = 96, LOOP_TIMERS_MAX = 64, LOOP_PUSHES_MAX = 8, LOOP_DRAIN_MAX = 1024 };

/* Handles what has arrived, at most LOOP_DRAIN_MAX items, and returns how many. It is called again
 * in the next turn if a socket had LOOP_DRAIN_MAX items, or a descriptor had any. */
typedef uint32_t loop_drain(void *owner);
typedef void loop_call(void *owner);

struct loop_source {
    void *socket; /* of ZeroMQ; NULL: the source is `fd` */
    int fd;
    loop_drain *drain;
    void *owner;
    bool marked; /* to be drained in the next turn */
};

struct loop_push {
    loop_call *call;
    void *owner;
};

struct loop_timer {
    uint64_t due_ms, every_ms; /* every_ms 0: fires once. due_ms 0: not set */
    loop_call *call;
    void *owner;
};

struct loop {
    struct loop_source sources[LOOP_SOURCES_MAX];
    uint32_t source_count;
    struct loop_timer timers[LOOP_TIMERS_MAX];
    loop_call *flush;
    void *flush_owner;
    struct loop_push pushes[LOOP_PUSHES_MAX];
    uint64_t now_ms;        /* when this turn began */
    uint64_t turns;         /* how many have begun */
    uint64_t polled_ms;     /* `now_ms` of the last turn that polled the sources */
    uint64_t marked_all_ms; /* when all sources were marked last */
    void *context;          /* of libzmq; see loop_acquire_context */
    uint32_t context_users;
    bool stopped;
    int exit_code;
};

/* Sets `context` to a libzmq context for the links of this loop. Its I/O thread is not shared with
 * other loops or with the live stream, so that they cannot delay a write. The last release waits
 * for the sockets that linger. */
void loop_acquire_context(struct loop *loop);
void loop_release_context(struct loop *loop);

/* Adds a source. It is drained in the next turn, and then whenever it is ready. */
void loop_add_socket(struct loop *loop, void *socket, loop_drain *drain, void *owner);
void loop_add_fd(struct loop *loop, int fd, loop_drain *drain, void *owner);
/* Something was sent on this socket: drains it in the next turn. */
void loop_touch(struct loop *loop, const void *socket);

/* The owner has more to do: drains all its sources in the next turn. */
void loop_again(struct loop *loop, const void *owner);

/* Removes all sources, timers and pushes of the owner. */
void loop_remove(struct loop *loop, void *owner);
void loop_remove_fd(struct loop *loop, int fd);

/* Adds a timer and returns its slot. every_ms 0: it fires once, and again after loop_move_timer. */
uint32_t loop_add_timer(struct loop *loop, uint64_t first_ms, uint64_t every_ms, loop_call *call,
                        void *owner);
/* The timer fires next in `in_ms`, and then every every_ms as before. */
void loop_move_timer(struct loop *loop, uint32_t slot, uint64_t in_ms);

/* Called once in each turn, after all sources and timers. */
void loop_set_flush(struct loop *loop, loop_call *flush, void *owner);

/* Called after the flush: sends what the turn has written to buffers. */
void loop_add_push(struct loop *loop, loop_call *push, void *owner);

/* Runs until loop_stop, and returns the exit code given there. */
int loop_run(struct loop *loop);
void loop_stop(struct loop *loop, int exit_code);

/* Runs one turn, and sleeps at most max_wait_ms at its end. For tests. */
void loop_turn(struct loop *loop, uint64_t max_wait_ms);

#endif
