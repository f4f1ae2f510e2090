/* newcomers.h - connections that are not admitted yet, because the client's public key is unknown
 * or already has too many connections. Their number and their lifetime are limited; the oldest
 * connection is closed first. */
#ifndef PROTOCOL_ZMTP_NEWCOMERS_H
#define PROTOCOL_ZMTP_NEWCOMERS_H

#include "protocol/zmtp/zmtp_socket.h"

/* NEWCOMERS_MAX is large enough for many clients that connect at the same time and have not yet
 * presented their certificates. */
enum { NEWCOMERS_MAX = 16384, NEWCOMERS_MS = 10000 };

/* With more than NEWCOMERS_CROWD newcomers, the timeout drops to NEWCOMERS_CROWDED_MS. */
enum { NEWCOMERS_CROWD = 1024, NEWCOMERS_CROWDED_MS = 5000 };

struct newcomer {
    uint64_t conn, began_ms;
};

/* A ring buffer. A zeroed struct is empty. */
struct newcomers {
    struct newcomer at[NEWCOMERS_MAX];
    uint32_t first, count;
    bool (*admit)(void *owner, struct conn *conn); /* returns true if `conn` may stay open */
    void *owner;
};

void newcomers_add(struct newcomers *newcomers, const struct zmtp_socket *socket, struct conn *conn,
                   uint64_t now_ms);

/* Closes the connections that have timed out and are still not admitted. Call it periodically. */
void newcomers_expire(struct newcomers *newcomers, const struct zmtp_socket *socket,
                      uint64_t now_ms);

#endif
