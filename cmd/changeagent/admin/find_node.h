/* find_node.h - finds the endpoint of a node by the node's name, id or address, and the list of
 * members in which to look for it. */
#ifndef CMD_CHANGEAGENT_ADMIN_FIND_NODE_H
#define CMD_CHANGEAGENT_ADMIN_FIND_NODE_H

#include "client/operate.h"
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

/* Opens a handle for `endpoint`, or for all endpoints if that is NULL. Its default timeout is
 * short, so that a dead endpoint does not delay the search at the others. */
enum ca_code find_node_open(const struct args *args, const char *endpoint, struct ca **ca);

/* If `members` is stale, replaces it by the list of the first endpoint that has a leader. The list
 * of a removed node, for example, does not know that its name belongs to a replacement. Skips the
 * endpoints that `ca` has found to be down, or to belong to another cluster. */
void find_node_refresh_members(const struct ca *ca, const struct args *args,
                               struct ca_members *members);

#endif
