/* pub_socket.c - binds the listening descriptors itself and passes them to libzmq, so that the
 * endpoints of the XPUB socket are bound in the same way as the node's other endpoints. */
#include "protocol/net/pub_socket.h"

#include "common/log.h"
#include "protocol/zmtp/zmtp_socket.h"

#include <assert.h>
#include <errno.h>
#include <zmq.h>

enum { LINGER_MS = 1000 };

static void set_int(void *socket, int option, int value)
{
    int rc = zmq_setsockopt(socket, option, &value, sizeof value);
    assert(rc == 0);
}

/* Enables TCP keepalive to detect dead subscribers. libzmq's heartbeats are not used, because they
 * would also send PING to ZMTP 3.0 subscribers, which do not support it. */
static void keep_alive(void *socket)
{
    set_int(socket, ZMQ_TCP_KEEPALIVE, 1);
    set_int(socket, ZMQ_TCP_KEEPALIVE_IDLE, KEEPALIVE_IDLE_S);
    set_int(socket, ZMQ_TCP_KEEPALIVE_INTVL, KEEPALIVE_INTERVAL_S);
    set_int(socket, ZMQ_TCP_KEEPALIVE_CNT, KEEPALIVE_PROBES);
    set_int(socket, ZMQ_TCP_MAXRT, KEEPALIVE_TIMEOUT_MS);
}

enum err pub_socket_open(struct pub_socket *pub, void *context, size_t frame_max)
{
    int64_t bytes_max = (int64_t)frame_max;
    assert(pub->socket == NULL);
    pub->socket = zmq_socket(context, ZMQ_XPUB);
    if (pub->socket == NULL)
        return ERR_SYSTEM;
    set_int(pub->socket, ZMQ_LINGER, LINGER_MS);
    set_int(pub->socket, ZMQ_SNDHWM, PUB_SOCKET_WAITING_MAX);
    set_int(pub->socket, ZMQ_RCVHWM, PUB_SOCKET_WAITING_MAX);
    keep_alive(pub->socket);
    set_int(pub->socket, ZMQ_XPUB_VERBOSE, 1);
    int rc = zmq_setsockopt(pub->socket, ZMQ_MAXMSGSIZE, &bytes_max, sizeof bytes_max);
    rc |= zmq_setsockopt(pub->socket, ZMQ_XPUB_WELCOME_MSG, "h", 1);
    assert(rc == 0);
    return ERR_NONE;
}

void pub_socket_close(struct pub_socket *pub)
{
    if (pub->socket == NULL)
        return;
    zmq_close(pub->socket);
    bound_endpoint_close(&pub->plain.bound);
    bound_endpoint_close(&pub->keyed.bound);
    *pub = (struct pub_socket){0};
}

/* ---- endpoints ------------------------------------------------------------------------------- */

static enum err attach(const struct pub_socket *pub, const struct pub_socket_place *place)
{
    set_int(pub->socket, ZMQ_CURVE_SERVER, place->keys != NULL);
    if (place->keys != NULL &&
        zmq_setsockopt(pub->socket, ZMQ_CURVE_SECRETKEY, place->keys->secret_key, KEY_SIZE) != 0)
        return ERR_SYSTEM;
    return bound_endpoint_attach(&place->bound, pub->socket);
}

enum err pub_socket_bind(struct pub_socket *pub, const char *endpoint, const struct keys *keys)
{
    struct pub_socket_place *place = keys != NULL ? &pub->keyed : &pub->plain;
    TRY(bound_endpoint_open(&place->bound, endpoint));
    place->keys = keys;
    return attach(pub, place);
}

static void keep_path(const struct pub_socket *pub, struct pub_socket_place *place)
{
    if (bound_endpoint_restore(&place->bound) && attach(pub, place) != ERR_NONE)
        log_error("listen_failed", kv_text("endpoint", place->bound.text));
}

void pub_socket_keep_paths(struct pub_socket *pub)
{
    keep_path(pub, &pub->plain);
    keep_path(pub, &pub->keyed);
}

/* Unbinds libzmq from the CURVE endpoint and attaches it again, because libzmq cannot close a
 * single connection, only a listener with all of its connections. Our own listening descriptor
 * stays open, so the port remains bound, and clients that connect in the meantime are queued. */
void pub_socket_disconnect_keyed(struct pub_socket *pub)
{
    if (pub->keyed.bound.text[0] == '\0')
        return;
    set_int(pub->socket, ZMQ_LINGER, 0); /* discard the messages queued for these clients */
    int rc = zmq_unbind(pub->socket, pub->keyed.bound.text);
    set_int(pub->socket, ZMQ_LINGER, LINGER_MS);
    enum err err = rc == 0 ? attach(pub, &pub->keyed) : ERR_SYSTEM;
    if (err != ERR_NONE)
        log_error("listen_failed", kv_text("endpoint", pub->keyed.bound.text),
                  kv_text("text", zmq_strerror(errno)));
}
