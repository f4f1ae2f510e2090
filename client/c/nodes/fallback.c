#include "client/c/nodes/fallback.h"

#include "client/c/handle/client.h"
#include "client/private.h"
#include "common/clock.h"
#include "common/text.h"

#include <stdlib.h>

enum { HEAD_START_MS = 250 };

/* Makes the fallback endpoint the node's endpoint. A connection cannot be moved in memory, so a new
 * connection is opened instead of reusing the fallback connection. */
static void adopt(struct ca *ca, struct node *node)
{
    const struct fallback *fallback = node->fallback;
    memcpy(node->endpoint, fallback->endpoint, sizeof node->endpoint);
    conn_close(&node->conn);
    if (conn_connect(&ca->socket, &node->conn, node->endpoint, fallback->conn.server_key) !=
        ERR_NONE)
        client_log(ca, "cannot connect to", node->endpoint);
    /* Start connecting now, or home.c would treat the new connection as closed. */
    zmtp_socket_tick(&ca->socket);
}

static void tick_node(struct ca *ca, struct node *node, uint64_t now_ms)
{
    struct fallback *fallback = node->fallback;
    bool is_due = node->conn.failure != NULL || now_ms >= fallback->due_ms;
    bool is_over = node->conn.up || fallback->conn.up;
    if (is_over && !node->conn.up)
        adopt(ca, node);
    if (!is_over && is_due && fallback->conn.socket == NULL)
        is_over = conn_connect(&ca->socket, &fallback->conn, fallback->endpoint, ca->server_key) !=
                  ERR_NONE;
    if (is_over)
        fallback_close(node);
}

enum ca_code fallback_add(struct ca *ca, const char *endpoint, const char *other)
{
    if (ca->keys.server == NULL)
        return CA_USAGE;
    for (uint32_t slot = 0; slot < ca->endpoints.count; slot++) {
        struct node *node = &ca->nodes[slot];
        if (node->fallback != NULL || strcmp(node->endpoint, endpoint) != 0)
            continue;
        node->fallback = calloc(1, sizeof *node->fallback);
        if (node->fallback == NULL)
            return CA_NOMEM;
        node->fallback->conn.user = node;
        node->fallback->due_ms = clock_now_ms() + HEAD_START_MS;
        span_to_string(node->fallback->endpoint, ADDRESS_TEXT_MAX, SPAN_TEXT(other));
    }
    return CA_OK;
}

void fallback_tick(struct ca *ca, uint64_t now_ms)
{
    for (uint32_t slot = 0; slot < ca->endpoints.count; slot++)
        if (fallback_is_pending(&ca->nodes[slot]))
            tick_node(ca, &ca->nodes[slot], now_ms);
}

void fallback_close(struct node *node)
{
    if (node->fallback != NULL)
        conn_close(&node->fallback->conn);
    free(node->fallback);
    node->fallback = NULL;
}

void fallback_restart(struct node *node, uint64_t now_ms)
{
    if (node->fallback == NULL)
        return;
    conn_close(&node->fallback->conn);
    node->fallback->conn = (struct conn){.user = node};
    node->fallback->due_ms = now_ms + HEAD_START_MS;
}

bool fallback_is_pending(const struct node *node)
{
    return node->fallback != NULL && node->conn.socket != NULL;
}

const struct conn *fallback_most_rejected(const struct node *node)
{
    const struct fallback *fallback = node->fallback;
    return fallback != NULL && fallback->conn.refusals > node->conn.refusals ? &fallback->conn
                                                                             : &node->conn;
}
