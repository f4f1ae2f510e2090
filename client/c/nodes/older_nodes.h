/* older_nodes.h - in a cluster of mixed versions, retries a read on other nodes if one node is too
 * old to support it.
 *
 * An older node rejects request types that it does not know, but silently ignores an unknown
 * filter. Newer nodes echo the filter in their reply, so a reply without the filter also shows that
 * its node is too old. */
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
