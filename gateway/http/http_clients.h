/* http_clients.h - PURE: tracks the open connections and the resource usage of each client.
 *
 * A client is identified by its token, its certificate or its source address (client_id.h). A
 * client is tracked for as long as it has a connection. The limits are enforced in admission.h,
 * which admits or rejects each request. A connection is busy while it serves an admitted request.
 * At all other times it counts as idle, even while the client is sending request headers. */
#ifndef GATEWAY_HTTP_HTTP_CLIENTS_H
#define GATEWAY_HTTP_HTTP_CLIENTS_H

#include "common/hash_table.h"
#include "gateway/http/http_limits.h"
#include "gateway/http/keep_alive.h"

/* A zeroed connection belongs to no client. The caller owns the memory. */
struct http_connection {
    struct http_client *client;
    struct http_connection *older, *newer; /* links in the client's list of idle connections */
    bool is_busy;
    int fd;
    struct keep_alive_item keep_alive;
};

struct http_client {
    uint64_t id;
    /* For each limit, the amount that the client's admitted requests currently use. */
    uint64_t used[HTTP_LIMIT_COUNT];
    uint32_t connections, idle;
    struct http_connection *oldest, *newest; /* the ends of the list of idle connections */
    struct hash_link link;
};

/* A zeroed struct is empty. */
struct http_clients {
    struct hash_table table; /* the clients, keyed by id */
    uint32_t connections, busy;
};

/* Assigns a new or idle connection to the client with this id. */
void http_clients_assign(struct http_clients *clients, struct http_connection *connection,
                         uint64_t id);

/* Removes a connection from its client. Does nothing if the connection belongs to no client. */
void http_clients_remove(struct http_clients *clients, struct http_connection *connection);

void http_clients_set_busy(struct http_clients *clients, struct http_connection *connection,
                           bool is_busy);

/* Chooses the connection to close when there are too many. Finds the client with the most idle
 * connections, and returns its longest-idle connection. Returns NULL if all connections are
 * busy. */
struct http_connection *http_clients_choose_idle(const struct http_clients *clients);

#endif
