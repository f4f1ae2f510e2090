/* keep_alive.h - PURE: decides when to restart the timeout of an idle connection.
 *
 * libmicrohttpd uses the same timeout for stalled requests and for idle connections, but idle
 * connections should stay open longer. Giving them a custom timeout would be slow, because each
 * pass of the library's loop scans all connections with a custom timeout. Instead, an idle
 * connection keeps the short default timeout, and the gateway restarts the timeout several times.
 * The connection finally expires KEEP_ALIVE_MS after its last reply.
 *
 * KEEP_ALIVE_MS is longer than the idle timeout of HTTP clients. The client therefore closes the
 * connection first, and does not send a write just as the gateway is closing the connection. */
#ifndef GATEWAY_HTTP_KEEP_ALIVE_H
#define GATEWAY_HTTP_KEEP_ALIVE_H

#include <stdint.h>

enum { KEEP_ALIVE_MS = 125000, KEEP_ALIVE_TIMEOUT_S = 30 };

/* Set `connection`, and zero the rest. The caller owns the memory. */
struct keep_alive_item {
    void *connection;
    struct keep_alive_item *earlier, *later;
    uint64_t due_ms;
    uint32_t restarts_left; /* 0 if the item is not in the queue */
};

/* A zeroed struct is empty. */
struct keep_alive {
    struct keep_alive_item *first, *last;
};

/* Call keep_alive_add when a reply is complete. Call keep_alive_remove when a request begins or the
 * connection is closed. */
void keep_alive_add(struct keep_alive *queue, struct keep_alive_item *item, uint64_t now_ms);
void keep_alive_remove(struct keep_alive *queue, struct keep_alive_item *item);

/* Returns a connection whose timeout must be restarted now, or NULL. */
void *keep_alive_next(struct keep_alive *queue, uint64_t now_ms);

#endif
