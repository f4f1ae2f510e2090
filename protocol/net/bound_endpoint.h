/* bound_endpoint.h - a listening descriptor that is handed to a socket of libzmq.
 *
 * The descriptor is bound by listener.h rather than by libzmq. As a result, all endpoints support
 * the same address formats, and can listen on an IP address that is not yet assigned to the
 * machine. */
#ifndef PROTOCOL_NET_BOUND_ENDPOINT_H
#define PROTOCOL_NET_BOUND_ENDPOINT_H

#include "common/address.h"

/* A zeroed struct is not bound. */
struct bound_endpoint {
    /* The endpoint, with the port that the kernel chose; empty if not bound. */
    char text[ADDRESS_TEXT_MAX];
    int fd;       /* the listening descriptor; libzmq gets a duplicate */
    bool is_lost; /* the ipc:// socket file was removed, and could not be recreated yet */
};

/* Starts listening on `endpoint`. Returns the same errors as listener_open. */
MUST_USE enum err bound_endpoint_open(struct bound_endpoint *bound, const char *endpoint);
void bound_endpoint_close(struct bound_endpoint *bound);

/* Makes the libzmq socket accept connections at this endpoint, with the socket's current security
 * options. Returns ERR_SYSTEM if no descriptor is free. */
MUST_USE enum err bound_endpoint_attach(const struct bound_endpoint *bound, void *socket);

/* Recreates the socket file of an ipc:// endpoint if the file was removed, for example by a program
 * that cleans /tmp. Returns true if the file was recreated; the caller must then attach the
 * endpoint again. Existing connections are not affected. */
bool bound_endpoint_restore(struct bound_endpoint *bound);

/* Returns the path of an ipc:// endpoint, or NULL if it has none. */
const char *bound_endpoint_path(const struct bound_endpoint *bound);

#endif
