/* home.h - chooses the single node that a watching handle connects to.
 *
 * A handle whose first use is a watch connects to one node at a time, until the program uses the
 * handle to write or to follow the log. Each handle tries the endpoints in its own order
 * (endpoints.h), so that the clients spread over the members. While the handle has no usable node,
 * it "searches": it opens one connection after another. Slow connection attempts are left running,
 * so that a distant node can still be reached. Every few minutes, the handle "visits" (probes) the
 * nodes that may be nearer than its current node or that come earlier in its order. It switches to
 * a visited node only after that node has answered.
 *
 * A node is "stale" if its data may be out of date, for example because it has no contact with a
 * leader. A stale node sets a flag in each page that it sends to a watch. */
#ifndef CLIENT_C_NODES_HOME_H
#define CLIENT_C_NODES_HOME_H

#include "client/c/nodes/endpoints.h"

struct ca;
struct client_request;

/* `tried` and `unvisited` are bit sets with one bit per endpoint slot. */
struct home {
    bool is_on;
    bool is_searching;
    /* If true, a visit may also switch to a node because it comes earlier in the handle's order. If
     * false, a visit switches only to a nearer node. */
    bool is_returning;
    uint64_t tried;     /* nodes tried in this round of the search */
    uint64_t unvisited; /* nodes that remain to be considered for a visit */
    uint32_t visited;   /* the slot that is being visited, or CLIENT_ANY */
    uint32_t probes;    /* number of probes sent during the current visit */
    bool was_served;    /* the handle has received at least one up-to-date page */
    /* Number of times that the watch has moved to a new connection since its last up-to-date
     * page. */
    uint32_t moves;
    /* While a stale node is connected, the search opens no further connection before this time. */
    uint64_t pause_ms;
    uint64_t return_ms;
    uint64_t due_ms; /* when home_tick must be called next */
};

/* Leaves the single-node mode (see home_begin in client/private.h), and connects to all nodes. */
void home_end(struct ca *ca);

/* Opens and closes connections, and chooses the current endpoint. Call it after each tick of the
 * socket. */
void home_tick(struct ca *ca, uint64_t now_ms);

/* Closes the connection of a slot until it is needed. */
void home_close(struct ca *ca, uint32_t slot);

/* Opens the connection for a request that must go to the node in `slot`, and keeps it open for a
 * while. */
void home_need(struct ca *ca, uint32_t slot, uint64_t now_ms);

/* Looks for another node, because the node in `slot` cannot serve the handle at present. */
void home_avoid(struct ca *ca, uint32_t slot, uint64_t now_ms);

/* Call this whenever a watch receives a page that is not marked as stale. */
void home_on_fresh_page(struct ca *ca);

/* Call this when a request must be sent again. Decides whether the handle should switch to another
 * node. */
void home_on_retry(struct ca *ca, struct client_request *request, uint64_t now_ms);

/* Returns true if the retry of a request should wait for the connection that is being opened. */
bool home_delays(const struct ca *ca, const struct client_request *request);

/* Call this before a request is sent. A watch's first request to a new node is changed so that it
 * returns immediately instead of long-polling. */
void home_on_send(struct ca *ca, struct client_request *request, uint32_t slot);

#endif
