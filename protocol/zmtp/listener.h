/* listener.h - descriptors that listen at an endpoint, for zmtp_socket.h and for libzmq.
 *
 * Endpoints mean what they mean to libzmq: a name is an interface or a host, whose IPv4 address is
 * preferred; IPv6 addresses stand in brackets. */
#ifndef PROTOCOL_ZMTP_LISTENER_H
#define PROTOCOL_ZMTP_LISTENER_H

#include "common/address.h"

/* Gives a descriptor that listens. If this machine does not have the address yet, that is logged,
 * and clients can connect as soon as it does. errno has the details of an error.
 * ERR_CONFIG: no such endpoint.  ERR_SYSTEM: in use. */
MUST_USE enum err listener_open(const char *endpoint, int *fd);

/* Another one at the place where `fd` is or was bound: for a path that was removed. */
MUST_USE enum err listener_open_again(int fd, int *again);

/* Where it is bound, with the port that the kernel chose; empty if that is not known. */
void listener_endpoint(int fd, char text[ADDRESS_TEXT_MAX]);

/* ERR_CONFIG: this machine does not have the address now; `option` and the remedy were written to
 * stderr. NULL endpoints are fine. */
MUST_USE enum err listener_check(const char *option, const char *endpoint);

#endif
