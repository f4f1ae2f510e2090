/* node_list.h - the nodes that a client handle knows. They come from three sources: the endpoints
 * that the program passed, the DNS records of srv://NAME (srv_name.h), and the member lists in
 * replies to hello.
 *
 * Each node occupies a slot in an array, and slots are never freed. A new endpoint reuses the slot
 * of a disconnected node that no source lists any more, so the array does not grow when addresses
 * change. */
#ifndef CLIENT_C_NODES_NODE_LIST_H
#define CLIENT_C_NODES_NODE_LIST_H

#include "client/c/nodes/endpoints.h"
#include "client/changeagent.h"
#include "common/bytes.h"

/* Adds the endpoints that the program passed. The handle's socket connects to them at its next
 * tick. Fails with CA_USAGE if an endpoint is invalid, or with CA_NOMEM. */
enum ca_code node_list_open(struct ca *ca, const char *const *endpoints, size_t count);
void node_list_close(struct ca *ca);

/* Replaces the endpoints that were learned from `source`, and connects to the new ones as long as
 * slots are available. An empty list changes nothing. Endpoints from DNS must be in order of
 * preference. */
void node_list_update(struct ca *ca, enum endpoint_source source, const struct span *endpoints,
                      uint32_t count);

/* Adds the endpoints from a finished DNS lookup, and tries the second endpoint of nodes whose port
 * is not known (fallback.h). */
void node_list_tick(struct ca *ca, uint64_t now_ms);

/* Appends "; ENDPOINT: REASON" to `text` for each node that cannot be reached, and for a DNS
 * lookup that has failed. `only` selects one slot; CLIENT_ANY selects all. */
void node_list_explain(const struct ca *ca, uint32_t only, char *text, size_t capacity);

/* Returns why a node that replies is not used: it belongs to another cluster, or is too old.
 * Returns NULL for any other node. The result may point to `text`. */
enum { NODE_LIST_UNUSED_MAX = 128 };
const char *node_list_describe_unused(const struct ca *ca, uint32_t slot,
                                      char text[NODE_LIST_UNUSED_MAX]);

#endif
