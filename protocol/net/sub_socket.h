/* sub_socket.h - a SUB socket of libzmq, by which a client receives the live stream of one node.
 *
 * A message is a topic and a body, whose meaning is known to the caller. Requests go by rpc.h.
 * Nothing here ends the process, because the client library is a guest in another program. */
#ifndef PROTOCOL_NET_SUB_SOCKET_H
#define PROTOCOL_NET_SUB_SOCKET_H

#include "common/bytes.h"
#include "common/err.h"

/* CURVE keys in Z85: all, or none. They are copied. */
struct curve_keys_text {
    const char *server, *client_public, *client_secret;
};

struct sub_socket {
    void *socket;
    int fd;                             /* readable when there may be a message */
    _Alignas(16) uint8_t frames[2][64]; /* the message that is lent */
    bool holds;                         /* frames are in use */
    int source_fd;     /* libzmq's connection, by which the last message came; 0: unknown */
    bool has_sample;   /* since the last message */
    uint32_t segments; /* that had arrived at that sample */
};

/* Gives a context; NULL: out of memory or descriptors. */
void *sub_socket_context_open(void);
void sub_socket_context_close(void *context); /* after all its sockets; NULL is fine */

/* Connects in the background. ERR_NOMEM, ERR_SYSTEM.  ERR_BAD_REQUEST: not an endpoint, or not a
 * key. */
MUST_USE enum err sub_socket_open(struct sub_socket *sub_socket, void *context,
                                  const char *endpoint, const struct curve_keys_text *keys);
void sub_socket_close(struct sub_socket *sub_socket);

/* Lends the next message until the next call for this socket. The welcome message, with which
 * each connection begins, has an empty body. A message with more than two frames is dropped. False:
 * there is none. */
bool sub_socket_receive(struct sub_socket *sub_socket, struct span *topic, struct span *body);

/* Would sub_socket_receive find a message? Also makes `fd` report the next one. */
bool sub_socket_readable(struct sub_socket *sub_socket);

/* Returns true if bytes have arrived since the last call, but no message. */
bool sub_socket_is_receiving(struct sub_socket *sub_socket);

MUST_USE enum err sub_socket_subscribe(struct sub_socket *sub_socket, struct span topic);

#endif
