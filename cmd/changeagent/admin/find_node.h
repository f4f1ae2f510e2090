/* find_node.h - finds the endpoint of a node by the node's name, id or address. */
#ifndef CMD_CHANGEAGENT_ADMIN_FIND_NODE_H
#define CMD_CHANGEAGENT_ADMIN_FIND_NODE_H

#include "cmd/changeagent/args.h"

struct found_node {
    int slot; /* of its endpoint in args->endpoints */
    char id[40], name[72];
    bool is_removed;
    const char *silent; /* an endpoint that did not reply, borrowed from `args`; NULL: none */
};

/* Asks each endpoint for its status until one matches: `name` is the name or the id of the node, or
 * the endpoint itself. False: no node that replied matches. */
bool find_node(struct ca *ca, const struct args *args, const char *name, struct found_node *found);

#endif
