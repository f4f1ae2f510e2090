/* old_nodes.h - keeps a handle from using a node before version 1.4.0.
 *
 * Such a node ignores the fields that it does not know, so it could reply to a filtered read with
 * all changes. It never becomes ready, and gets only hellos and the requests that are pinned to it,
 * such as `status`, whose result says that the node waits for its upgrade. The hellos repeat, so
 * the handle uses the node once it is upgraded. */
#ifndef CLIENT_C_NODES_OLD_NODES_H
#define CLIENT_C_NODES_OLD_NODES_H

#include "client/c/handle/client.h"

#define OLD_NODE_REASON "it runs a version before 1.4.0; upgrade the nodes first"

/* Returns true if the node is too old, by the version in its reply to hello. If all endpoints are,
 * the requests that wait for a node fail with E_UNSUPPORTED. */
bool old_nodes_on_hello(struct ca *ca, uint32_t slot, struct span version);

#endif
