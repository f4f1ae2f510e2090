/* heartbeat.h - tells a node that a named watch is running. */
#ifndef CLIENT_C_WATCH_HEARTBEAT_H
#define CLIENT_C_WATCH_HEARTBEAT_H

#include "client/c/handle/client.h"

/* Returns the random number that identifies this process in heartbeats for the consumer `name`. It
 * is the same for every handle, and in the children of a fork, which are workers of one server
 * rather than clones. */
uint64_t heartbeat_process(const char *name);

/* Sends a heartbeat to one node. Returns false if no node is ready. Nothing waits for the reply,
 * which may be queued behind a large page, and is an error if the node is too old. */
bool heartbeat_send(struct ca *ca, const struct message_heartbeat *heartbeat);

#endif
