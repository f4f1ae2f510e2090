/* join_requests.h - sends the membership requests that this server needs to join a cluster. The
 * requests go to a node of that cluster, one at a time. join.h decides what to request. */
#ifndef DISCOVERY_JOIN_REQUESTS_H
#define DISCOVERY_JOIN_REQUESTS_H

#include "discovery/join.h"
#include "protocol/message.h"
#include "protocol/net/rpc.h"

struct join_requests {
    uint64_t request;
    uint64_t timeout_at_ms; /* when the request in flight times out, or 0 if there is none */
    bool is_change;
};

/* True if a request is in flight and has not timed out. */
bool join_requests_is_waiting(const struct join_requests *requests, uint64_t now_ms);

/* Asks for the list of members. Returns false if the connection is not up. */
bool join_requests_list(struct join_requests *requests, struct conn *conn, uint64_t now_ms);

/* Passes a reply to join_on_reply. If the reply is the member list, and joining requires a
 * membership change, sends the request for that change. Returns false if the message is not the
 * reply to the request in flight. */
bool join_requests_on_message(struct join_requests *requests, struct join *join, struct conn *conn,
                              const struct message *message, uint64_t now_ms);

#endif
