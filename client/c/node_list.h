/* node_list.h - the nodes that a handle knows: those that the program named, those that DNS names
 * for srv://NAME, and those that other nodes name with hello. */
#ifndef CLIENT_C_NODE_LIST_H
#define CLIENT_C_NODE_LIST_H

#include "client/changeagent.h"
#include "protocol/net/srv_lookup.h"

/* The name in an endpoint srv://NAME. */
struct srv_name {
    char name[ADDRESS_TEXT_MAX];
    struct srv_lookup *lookup; /* NULL: none is under way */
    uint64_t due_ms;           /* of the next one */
};

/* Adds all endpoints of the program. CA_USAGE: one of them is wrong.  CA_NOMEM. */
enum ca_code node_list_open(struct ca *ca, const char *const *endpoints, size_t count);
void node_list_close(struct ca *ca);

/* Adds a node, unless it is known, or there are too many. */
void node_list_add(struct ca *ca, struct span endpoint);

/* Asks DNS again: after a minute, or when no node replies. */
void node_list_tick(struct ca *ca, uint64_t now_ms);

#endif
