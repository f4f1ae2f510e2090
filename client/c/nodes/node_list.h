/* node_list.h - the nodes that a handle knows: those that the program named, those that DNS lists
 * for srv://NAME (srv_name.h), and the members that nodes name in their replies to hello.
 *
 * A slot is never freed. When addresses change, a new endpoint takes the slot of one that is
 * obsolete, so the list does not grow. */
#ifndef CLIENT_C_NODES_NODE_LIST_H
#define CLIENT_C_NODES_NODE_LIST_H

#include "client/c/nodes/endpoints.h"
#include "client/changeagent.h"
#include "common/bytes.h"

/* Adds all endpoints of the program. The next tick of the socket connects to them. Fails with
 * CA_USAGE if an endpoint is invalid, or with CA_NOMEM. */
enum ca_code node_list_open(struct ca *ca, const char *const *endpoints, size_t count);
void node_list_close(struct ca *ca);

/* Replaces the endpoints that were learned from `source`, and connects to the new ones while there
 * is room. An empty list changes nothing. DNS passes its endpoints in the order of preference. */
void node_list_update(struct ca *ca, enum endpoint_source source, const struct span *endpoints,
                      uint32_t count);

/* Adds what DNS has found, and tries fallback endpoints. */
void node_list_tick(struct ca *ca, uint64_t now_ms);

/* Appends "; ENDPOINT: REASON" to `text` for each node that cannot be reached, and for a DNS
 * lookup that has failed. `only` selects one slot; CLIENT_ANY selects all. */
void node_list_explain(const struct ca *ca, uint32_t only, char *text, size_t capacity);

/* For an endpoint that belongs to another cluster, writes a message with both cluster ids into
 * `text`. Returns `text`. */
enum { NODE_LIST_FOREIGN_MAX = 128 };
const char *node_list_describe_foreign(const struct ca *ca, uint32_t slot,
                                       char text[NODE_LIST_FOREIGN_MAX]);

#endif
