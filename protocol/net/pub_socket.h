/* pub_socket.h - the node's side of the live stream: one XPUB socket of libzmq at two endpoints, a
 * plain one and one with CURVE.
 *
 * Here a slow subscriber is cut off: when PUB_SOCKET_WAITING_MAX messages wait for it, it misses
 * the next ones, and notices that by itself (docs/internals/protocol.md, section 6). What a topic
 * means is not known here. The client's side is sub_socket.h. */
#ifndef PROTOCOL_NET_PUB_SOCKET_H
#define PROTOCOL_NET_PUB_SOCKET_H

#include "common/keys.h"
#include "protocol/net/bound_endpoint.h"

enum { PUB_SOCKET_WAITING_MAX = 20000 }; /* for each subscriber */

/* One endpoint. */
struct pub_socket_place {
    struct bound_endpoint bound;
    const struct keys *keys; /* NULL: without CURVE */
};

struct pub_socket {
    void *socket;
    struct pub_socket_place plain, keyed;
};

/* ERR_SYSTEM: libzmq has no socket left. */
MUST_USE enum err pub_socket_open(struct pub_socket *pub, void *context, size_t frame_max);
void pub_socket_close(struct pub_socket *pub);

/* Binds the keyed place if there are `keys`, else the plain one. Errors are those of listener_open.
 */
MUST_USE enum err pub_socket_bind(struct pub_socket *pub, const char *endpoint,
                                  const struct keys *keys);

/* Makes the sockets of ipc:// endpoints anew whose paths were removed. */
void pub_socket_keep_paths(struct pub_socket *pub);

/* Ends all connections of the keyed place; clients may connect again at once. */
void pub_socket_disconnect_keyed(struct pub_socket *pub);

#endif
