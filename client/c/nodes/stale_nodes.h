/* stale_nodes.h - requests that reach a node whose data may be old, such as a replica that is cut
 * off from its cluster.
 *
 * Such a node marks its replies as stale. A read goes to the other nodes first, and accepts stale
 * data only if none of them serves it. A write fails as soon as all reachable nodes are cut off,
 * unless an unreachable node has another history. */
#ifndef CLIENT_C_NODES_STALE_NODES_H
#define CLIENT_C_NODES_STALE_NODES_H

#include "client/c/handle/client.h"

/* Checks whether a reply is stale; call it before using any reply. `slot` is the index of the node
 * that replied, and `send` is the number of the attempt that it answered. Returns true if the reply
 * must be ignored, because the request has ended or will be sent again. */
bool stale_nodes_on_reply(struct ca *ca, struct client_request *request, uint32_t slot,
                          uint32_t send, struct message *reply);

#endif
