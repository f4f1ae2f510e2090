/* join_requests.h - sends the requests of join.h to a node, one at a time. */
#ifndef DISCOVERY_JOIN_REQUESTS_H
#define DISCOVERY_JOIN_REQUESTS_H

#include "discovery/join.h"
#include "protocol/message.h"
#include "protocol/net/rpc.h"

struct join_requests {
    uint64_t request;
    uint64_t timeout_at_ms; /* 0: no request is in flight */
    bool is_change;
};

/* True if a request is in flight and has not timed out. */
bool join_requests_is_waiting(const struct join_requests *requests, uint64_t now_ms);

/* Asks for the list of members. Returns false if the connection is not up. */
bool join_requests_list(struct join_requests *requests, struct conn *conn, uint64_t now_ms);

/* Passes the reply to `join`, and if it is a member list that needs a change, requests that change.
 * Returns false if the message is not the reply to the request in flight. */
bool join_requests_on_message(struct join_requests *requests, struct join *join, struct conn *conn,
                              const struct message *message, uint64_t now_ms);

#endif
