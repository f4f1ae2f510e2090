/* node_probe.h - asks one endpoint for its status, its last changes and the members.
 *
 * node_watch.h decides which endpoints to ask, and when. */
#ifndef GATEWAY_CLUSTER_NODE_PROBE_H
#define GATEWAY_CLUSTER_NODE_PROBE_H

#include "client/operate.h"
#include "gateway/cluster/cluster_handle.h"

enum {
    WATCH_CHANGES = 20,
    WATCH_DATA_BYTES = 1024, /* the data of a listed change is truncated to this size */
};

struct node_reply {
    bool replied;
    struct ca_error error;  /* valid if the node did not reply */
    struct ca_status state; /* valid if the node replied */
    struct bytes changes;   /* the latest changes, as comma-separated JSON objects */
    bool has_members;
    struct ca_members members;
};

/* Fills a zeroed reply. Makes a few requests, each of which may block until the handle's timeout.
 * Set `any_node` if the endpoint resolves to several nodes, any of which may reply. */
void node_probe_ask(struct cluster_handle *handle, bool any_node, struct node_reply *reply);

void node_reply_close(struct node_reply *reply);

#endif
