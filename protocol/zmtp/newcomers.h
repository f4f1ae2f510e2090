/* newcomers.h - connections of clients whose keys are not known yet: so many at a time, each for a
 * while. The oldest gives way. */
#ifndef PROTOCOL_ZMTP_NEWCOMERS_H
#define PROTOCOL_ZMTP_NEWCOMERS_H

#include "protocol/zmtp/zmtp_socket.h"

enum { NEWCOMERS_MAX = 1024, NEWCOMERS_MS = 10000 };

struct newcomer {
    uint64_t conn, due_ms;
};

/* A ring. Zeroed is empty. */
struct newcomers {
    struct newcomer at[NEWCOMERS_MAX];
    uint32_t first, count;
    bool (*is_known)(void *owner, const uint8_t key[KEY_SIZE]); /* NULL: all are */
    void *owner;
};

void newcomers_add(struct newcomers *newcomers, const struct zmtp_socket *socket,
                   const struct conn *conn, uint64_t now_ms);

/* Ends those whose time is over and whose keys are still unknown. Call it now and then. */
void newcomers_expire(struct newcomers *newcomers, const struct zmtp_socket *socket,
                      uint64_t now_ms);

#endif
