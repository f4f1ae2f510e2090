/* fallback.h - a second endpoint for a node whose port is not known (fallback_add in private.h).
 *
 * The second endpoint is tried when the first fails or is slow. The endpoint that first completes a
 * handshake remains the endpoint of the node. */
#ifndef CLIENT_C_NODES_FALLBACK_H
#define CLIENT_C_NODES_FALLBACK_H

#include "client/changeagent.h"
#include "protocol/zmtp/zmtp_socket.h"

struct node;

struct fallback {
    struct conn conn; /* used only for the handshake; it carries no requests */
    char endpoint[ADDRESS_TEXT_MAX];
    uint64_t due_ms; /* when to try this endpoint, even if the first has not failed yet */
};

void fallback_tick(struct ca *ca, uint64_t now_ms);
void fallback_close(struct node *node);

/* Call this when the connection of the node is opened or closed. */
void fallback_restart(struct node *node, uint64_t now_ms);

/* Returns true while a node with a second endpoint is connecting. */
bool fallback_is_pending(const struct node *node);

/* Returns the node's main or fallback connection, whichever has had more consecutive handshakes
 * rejected. */
const struct conn *fallback_most_rejected(const struct node *node);

#endif
