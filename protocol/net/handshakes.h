/* handshakes.h - limits the resources that unauthenticated connections can use at a CURVE listener
 * of libzmq.
 *
 * libzmq allows a frame of the handshake to be as large as a message, and authenticates the peer
 * (through the ZAP handler) only after it has received these frames. This module therefore watches
 * each connection until the peer's public key is accepted. A connection is closed if it sends more
 * bytes than a handshake needs, takes too long given its round-trip time, or is evicted by a newer
 * connection. */
#ifndef PROTOCOL_NET_HANDSHAKES_H
#define PROTOCOL_NET_HANDSHAKES_H

#include "common/loop.h"
#include "protocol/net/tcp_path.h"

enum {
    HANDSHAKES_MAX = 128,
    /* The timeout of a handshake; tcp_path_allowance_ms() is added to it. */
    HANDSHAKES_WAIT_MS = 5000,
};

struct handshake {
    struct tcp_path path;
    uint64_t began_ms;
    uint8_t host[16];
};

/* It is safe to call handshakes_close() on a zeroed struct. */
struct handshakes {
    struct loop *loop;
    struct handshake at[HANDSHAKES_MAX]; /* the oldest first */
    uint32_t count, timer;
    int listener;
};

/* `listener` is the listening descriptor, and is borrowed. Only TCP connections are watched. */
void handshakes_open(struct handshakes *handshakes, struct loop *loop, int listener);
void handshakes_close(struct handshakes *handshakes);

/* Starts watching a connection that libzmq has accepted. libzmq may already have closed `fd`. */
void handshakes_add(struct handshakes *handshakes, int fd);

#endif
