/* home.h - chooses the single node that a watching handle connects to.
 *
 * A handle whose first use is a watch connects to one node at a time, until the program uses the
 * handle to write or to follow the log. Each handle tries the endpoints in its own order
 * (endpoints.h), so that the clients spread over the members. While the handle has no usable node,
 * it "searches": it opens one connection after another, and keeps slow connections open, so that a
 * distant node is still reached. Every few minutes it "visits" (probes) the nodes that it would
 * prefer, and moves only after such a node has answered. */
#ifndef CLIENT_C_NODES_HOME_H
#define CLIENT_C_NODES_HOME_H

#include "client/c/nodes/endpoints.h"

struct ca;
struct client_request;

/* `tried` and `unvisited` are bit sets with one bit per endpoint slot. */
struct home {
    bool is_on;
    bool is_searching;
    /* Visits may return to a preferred node; if false, they only look for a nearer node. */
    bool is_returning;
    uint64_t tried;     /* nodes tried in this round of the search */
    uint64_t unvisited; /* nodes that may be better than the current one */
    uint32_t visited;   /* the slot that is being visited, or CLIENT_ANY */
    uint32_t probes;    /* number of probes sent during the current visit */
    bool was_served;    /* the handle has received a page that was not stale */
    /* How often the watch has started on a new connection since the last page that was not
     * stale. */
    uint32_t moves;
    /* Until this time, a stale node does not cause a connection to another node. */
    uint64_t pause_ms;
    uint64_t return_ms;
    uint64_t due_ms; /* when home_tick must be called next */
};

/* Switches the handle to using one node at a time. Does nothing if the handle has been used for
 * something else. */
void home_begin(struct ca *ca);

/* Leaves the single-node mode, and connects to all nodes. */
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

/* Call this for each page of a watch that is not stale. */
void home_on_fresh_page(struct ca *ca);

/* Call this when a request must be sent again. Decides whether that is a reason to switch to
 * another node. */
void home_on_retry(struct ca *ca, struct client_request *request, uint64_t now_ms);

/* Returns true if the retry of a request should wait for the connection that is being opened. */
bool home_delays(const struct ca *ca, const struct client_request *request);

/* Call this before a request is sent. A watch's first request to a new node is changed so that it
 * returns immediately instead of long-polling. */
void home_on_send(struct ca *ca, struct client_request *request, uint32_t slot);

#endif
