/* listen_socket.h - the socket at which the gateway listens. */
#ifndef GATEWAY_HTTP_LISTEN_SOCKET_H
#define GATEWAY_HTTP_LISTEN_SOCKET_H

#include "common/err.h"

#include <stdbool.h>
#include <stdint.h>

/* Opens a listening socket at HOST:PORT. Returns ERR_CONFIG if the address is invalid, does not
 * belong to this machine or is in use, or if the socket cannot be created. The reason for a failed
 * socket call is logged. */
MUST_USE enum err listen_socket_open(const char *listen, int *fd);
void listen_socket_close(int fd); /* does nothing if fd is -1 */

/* Returns the port to which the socket is bound, or 0 on failure. */
uint16_t listen_socket_port(int fd);

/* Sets `*is_loopback` to whether only this machine can reach the address. Returns ERR_CONFIG if the
 * address is invalid. */
MUST_USE enum err listen_socket_check(const char *listen, bool *is_loopback);

#endif
