/* load.h - a closed loop of requests against one system, in that system's own protocol.
 *
 * One thread, epoll, no client library: the client takes as little of the machine as it can, so
 * that what is compared is the servers. A protocol supplies the calls of struct protocol. */
#ifndef TESTS_BENCH_RIVALS_LOAD_H
#define TESTS_BENCH_RIVALS_LOAD_H

#include "common/bytes.h"

struct conn {
    int fd;
    uint32_t number;
    struct bytes in, out;
    size_t sent;                /* of `out` */
    bool is_blocked;            /* it waits for room to send the rest */
    void *own;                  /* of the protocol */
    uint64_t start_id, watched; /* of a watcher: where it began, and how many writes it has */
};

struct protocol {
    const char *name;
    /* Connected and blocking: the greeting, and what must exist before the first write. */
    bool (*open)(struct conn *conn);
    /* Appends one write to conn->out; it is answered by load_acked(slot). */
    void (*write)(struct conn *conn, uint32_t slot, struct span payload);
    /* After a burst of writes. */
    void (*flush)(struct conn *conn);
    /* Takes whole answers off conn->in; gives how many bytes it took. */
    size_t (*input)(struct conn *conn);
    /* Like `write`, for the value of a key. NULL if the system has no such read. */
    void (*read)(struct conn *conn, uint32_t slot, bool linearizable);
    /* Like `write`, for `count` keys in one request. NULL if the system has no such request. */
    void (*write_batch)(struct conn *conn, uint32_t slot, struct span payload, uint32_t count);
    /* Reads the first `count` keys, in pages. NULL if the system has no watches. */
    void (*read_all)(struct conn *conn, uint32_t slot, uint64_t count);
    /* Watches all keys, and calls load_watched() when it has begun and after each event. */
    void (*watch)(struct conn *conn);
};

extern const struct protocol protocol_ours, protocol_etcd, protocol_nats, protocol_redis;

/* Returns the key for the next write or read. It is valid until the next call. */
struct span load_next_key(void);

struct span load_key(uint64_t number);

void load_acked(uint32_t slot, bool ok);

/* The watcher has everything up to this id or revision. */
void load_watched(struct conn *conn, uint64_t id);

/* For `open`: sends what is in conn->out, then reads until `input` bytes contain `text`. */
bool load_say(struct conn *conn);
bool load_expect(struct conn *conn, const char *text);

/* Reads some more; takes so many bytes off the front of conn->in. */
bool load_more(struct conn *conn);
void load_taken(struct conn *conn, size_t size);

#endif
