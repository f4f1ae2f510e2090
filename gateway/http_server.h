/* http_server.h - libmicrohttpd: connections, limits, who may ask, and the way from a route to its
 * step. */
#ifndef GATEWAY_HTTP_SERVER_H
#define GATEWAY_HTTP_SERVER_H

#include "gateway/cluster/gateway.h"

struct MHD_Daemon;

struct http_server_options {
    const char *listen, *prefix;               /* HOST:PORT; NULL or /PATH */
    const char *certificate, *key, *client_ca; /* PEM texts; NULL: none */
};

struct http_server {
    struct MHD_Daemon *daemon;
    struct gateway *gateway;
    struct http_server_options options;
    uint16_t port;
    uint32_t active; /* requests that are not finished; atomic */
};

/* ERR_CONFIG: the address is wrong or not free, or a PEM text is refused; the log says why. */
MUST_USE enum err http_server_open(struct http_server *server, struct gateway *gateway,
                                   const struct http_server_options *options);

/* Requests and streams that go on. */
uint32_t http_server_active(const struct http_server *server);

/* Only when none are active, and new ones are refused at once (gateway->stops). */
void http_server_close(struct http_server *server);

#endif
