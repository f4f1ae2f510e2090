/* older_nodes.h - finds a node that supports a read by key in a cluster of mixed versions.
 *
 * An older node rejects the requests that it does not know. It ignores an unknown filter, so a
 * reply that does not echo the filter also reveals an older node. */
#ifndef CLIENT_C_NODES_OLDER_NODES_H
#define CLIENT_C_NODES_OLDER_NODES_H

#include "client/c/handle/client.h"

/* Returns true if the reply shows that its node is too old for the request. */
bool older_nodes_is_reply(const struct message *request, const struct message *reply);

/* Handles an older node's reply to attempt number `send`. The request goes to the next node, or
 * fails with E_UNSUPPORTED if no node is left to ask. */
void older_nodes_on_reply(struct ca *ca, struct client_request *request, uint32_t slot,
                          uint32_t send);

#endif
