/* listen_socket.h - the socket at which the gateway listens. */
#ifndef GATEWAY_HTTP_LISTEN_SOCKET_H
#define GATEWAY_HTTP_LISTEN_SOCKET_H

#include "common/err.h"

#include <stdbool.h>
#include <stdint.h>

/* Opens a socket at HOST:PORT. ERR_CONFIG: the address is wrong, not of this machine, or in use;
 * the log says which. ERR_SYSTEM. */
MUST_USE enum err listen_socket_open(const char *listen, int *fd);
void listen_socket_close(int fd); /* -1 is fine */

/* The port that the system chose. */
uint16_t listen_socket_port(int fd);

/* True if only this machine can reach the address. ERR_CONFIG: it is wrong. */
MUST_USE enum err listen_socket_check(const char *listen, bool *is_loopback);

#endif
