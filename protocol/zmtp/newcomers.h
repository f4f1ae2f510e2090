/* newcomers.h - connections that are not admitted yet, because their key is unknown or has too many
 * connections. Their number and their time are limited; the oldest one is closed first. */
#ifndef PROTOCOL_ZMTP_NEWCOMERS_H
#define PROTOCOL_ZMTP_NEWCOMERS_H

#include "protocol/zmtp/zmtp_socket.h"

/* The maximum allows for a fleet that connects all at once, and whose certificates are still on
 * their way. */
enum { NEWCOMERS_MAX = 16384, NEWCOMERS_MS = 10000 };

/* Beyond this number, they have less time. */
enum { NEWCOMERS_CROWD = 1024, NEWCOMERS_CROWDED_MS = 5000 };

struct newcomer {
    uint64_t conn, began_ms;
};

/* A ring. Zeroed is empty. */
struct newcomers {
    struct newcomer at[NEWCOMERS_MAX];
    uint32_t first, count;
    bool (*admit)(void *owner, struct conn *conn); /* returns true if it may stay */
    void *owner;
};

void newcomers_add(struct newcomers *newcomers, const struct zmtp_socket *socket, struct conn *conn,
                   uint64_t now_ms);

/* Ends those whose time is over and that are still not admitted. Call it now and then. */
void newcomers_expire(struct newcomers *newcomers, const struct zmtp_socket *socket,
                      uint64_t now_ms);

#endif
