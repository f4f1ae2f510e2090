/* keep_alive.h - PURE: when to restart the timeout of a connection that waits for its next request.
 *
 * libmicrohttpd has one timeout for silent requests and for idle connections, and examines every
 * connection with another value in each pass. An idle connection therefore keeps the short timeout,
 * which is restarted until the last one ends KEEP_ALIVE_MS after its reply. That is longer than
 * HTTP clients keep a connection, so they do not send a write on one that is being closed. */
#ifndef GATEWAY_HTTP_KEEP_ALIVE_H
#define GATEWAY_HTTP_KEEP_ALIVE_H

#include <stdint.h>

enum { KEEP_ALIVE_MS = 125000, KEEP_ALIVE_TIMEOUT_S = 30 };

/* Set `connection`, and zero the rest. The caller owns the memory. */
struct keep_alive_item {
    void *connection;
    struct keep_alive_item *earlier, *later;
    uint64_t due_ms;
    uint32_t restarts_left; /* 0: it is not in the queue */
};

/* Zeroed is empty. */
struct keep_alive {
    struct keep_alive_item *first, *last;
};

/* Call these when a reply is complete, and when a request begins or the connection is closed. */
void keep_alive_add(struct keep_alive *queue, struct keep_alive_item *item, uint64_t now_ms);
void keep_alive_remove(struct keep_alive *queue, struct keep_alive_item *item);

/* Returns a connection whose timeout must be restarted now, or NULL. */
void *keep_alive_next(struct keep_alive *queue, uint64_t now_ms);

#endif
