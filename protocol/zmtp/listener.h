/* listener.h - descriptors that listen at an endpoint, for zmtp_socket.h and for libzmq.
 *
 * Endpoints have the same syntax as in libzmq. A name refers to an interface or a host, and its
 * IPv4 address is preferred. IPv6 addresses are written in brackets. */
#ifndef PROTOCOL_ZMTP_LISTENER_H
#define PROTOCOL_ZMTP_LISTENER_H

#include "common/address.h"

/* Opens a listening descriptor. If this machine does not have the address yet, a warning is logged,
 * and clients can connect as soon as the address appears. Returns ERR_CONFIG if the endpoint is
 * invalid, or ERR_SYSTEM if it is in use; errno has the details. */
MUST_USE enum err listener_open(const char *endpoint, int *fd);

/* Opens a new listener at the address of `fd`. Used when the socket file of `fd` was removed. */
MUST_USE enum err listener_open_again(int fd, int *again);

/* Writes the endpoint that `fd` is bound to, with the port that the kernel chose, or an empty
 * string if it is unknown. */
void listener_endpoint(int fd, char text[ADDRESS_TEXT_MAX]);

/* Checks that this machine currently has the endpoint's address. If it does not, prints an error
 * with the name `option` and advice to stderr, and returns ERR_CONFIG. A NULL endpoint is
 * accepted. */
MUST_USE enum err listener_check(const char *option, const char *endpoint);

#endif
