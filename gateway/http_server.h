/* http_server.h - the HTTP server, based on libmicrohttpd. It accepts connections, applies limits
 * and access control, and runs the handler of each request. */
#ifndef GATEWAY_HTTP_SERVER_H
#define GATEWAY_HTTP_SERVER_H

#include "gateway/cluster/gateway.h"

struct http_server_options {
    const char *listen, *prefix; /* `listen` is HOST:PORT; `prefix` is /PATH or NULL */
    const char *certificate, *key, *client_ca; /* PEM strings, or NULL if not configured */
};

struct http_server {
    struct http_daemons daemons;
    struct gateway *gateway;
    struct http_server_options options;
    uint16_t port;
    uint32_t active; /* requests that are not finished; atomic */
};

/* Starts the server. Returns ERR_CONFIG if the address is invalid or in use, or if a PEM string is
 * rejected; the log has the reason. */
MUST_USE enum err http_server_open(struct http_server *server, struct gateway *gateway,
                                   const struct http_server_options *options);

/* Returns the number of requests and streams in progress. */
uint32_t http_server_active(const struct http_server *server);

/* Stops the server. No request may be active. The caller must already have set gateway->stops,
 * which causes new requests to be rejected immediately. */
void http_server_close(struct http_server *server);

#endif
