/* fleet_tls.h - the TLS connections of the controls' clients. A failure ends the process. */
#ifndef TESTS_BENCH_FLEET_TLS_H
#define TESTS_BENCH_FLEET_TLS_H

#include <openssl/ssl.h>
#include <stdbool.h>

/* Returns a context that verifies the server with this certificate. */
SSL_CTX *tls_open_context(const char *certificate);

/* Begins to connect to this port of 127.0.0.1. The edge-triggered events of the socket go to
 * `epoll`, with `owner` as their data. The first read or write performs the handshake. */
SSL *tls_connect(SSL_CTX *context, const char *port, int epoll, void *owner);

/* Returns true if the read or write with this result only has to wait for the socket. */
bool tls_is_blocked(const SSL *tls, int result);

#endif
