/* rpc.h - requests to a node, for the client library and discovery. Replies come from frontend.h.
 *
 * A request is an empty frame, as a REQ socket sends it, and a message as a map. */
#ifndef PROTOCOL_NET_RPC_H
#define PROTOCOL_NET_RPC_H

#include "protocol/zmtp/zmtp_socket.h"

struct message;

/* Limits and times. A caller with a loop copies them and sets `message`. Memory is soft, because
 * the client library is a guest in another program. */
extern const struct zmtp_socket_handlers rpc_handlers;

/* The request leaves with the next flush. ERR_CLOSED: the connection is not up.  ERR_BUSY: the node
 * does not read.  ERR_NOMEM. With an error nothing is sent. */
MUST_USE enum err rpc_send(struct conn *conn, const struct message *message);

/* Lends the map of a reply. False: the frames are not those of a reply. */
bool rpc_receive(const struct zmtp_message *message, struct span *body);

#endif
