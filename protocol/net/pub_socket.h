/* pub_socket.h - the node's side of the live stream: one XPUB socket of libzmq at two endpoints, a
 * plain one and one with CURVE.
 *
 * When PUB_SOCKET_WAITING_MAX messages are queued for a slow subscriber, further messages to it are
 * dropped, and the subscriber detects the gap itself (docs/internals/protocol.md, section 6). This
 * module does not interpret topics. The client's side is sub_socket.h. */
#ifndef PROTOCOL_NET_PUB_SOCKET_H
#define PROTOCOL_NET_PUB_SOCKET_H

#include "common/keys.h"
#include "protocol/net/bound_endpoint.h"

enum { PUB_SOCKET_WAITING_MAX = 20000 }; /* queued messages per subscriber */

/* One endpoint. */
struct pub_socket_place {
    struct bound_endpoint bound;
    const struct keys *keys; /* NULL if the endpoint does not use CURVE */
};

struct pub_socket {
    void *socket;
    struct pub_socket_place plain, keyed;
};

/* Returns ERR_SYSTEM if libzmq cannot create a socket. */
MUST_USE enum err pub_socket_open(struct pub_socket *pub, void *context, size_t frame_max);
void pub_socket_close(struct pub_socket *pub);

/* Binds the CURVE endpoint, or the plain endpoint if `keys` is NULL. Returns the errors of
 * listener_open. */
MUST_USE enum err pub_socket_bind(struct pub_socket *pub, const char *endpoint,
                                  const struct keys *keys);

/* Recreates the socket files of ipc:// endpoints if they were removed. */
void pub_socket_keep_paths(struct pub_socket *pub);

/* Closes all connections of the CURVE endpoint. Clients may reconnect immediately. */
void pub_socket_disconnect_keyed(struct pub_socket *pub);

#endif
