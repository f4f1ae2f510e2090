/* heartbeat.h - tells a node that a watch with a consumer name is running. */
#ifndef CLIENT_C_WATCH_HEARTBEAT_H
#define CLIENT_C_WATCH_HEARTBEAT_H

#include "client/c/handle/client.h"

/* Returns the random number that identifies this process in heartbeats for the consumer `name`. It
 * is the same for every handle, and in the children of a fork, so that the workers of one server
 * are not mistaken for unrelated processes with the same consumer name. */
uint64_t heartbeat_process(const char *name);

/* Sends a heartbeat to one node. Returns false if no node is ready. The client does not wait for
 * the reply, because the reply may be queued behind a large page. */
bool heartbeat_send(struct ca *ca, const struct message_heartbeat *heartbeat);

#endif
