/* client_id.h - the number by which the gateway tells its clients apart. */
#ifndef GATEWAY_HTTP_CLIENT_ID_H
#define GATEWAY_HTTP_CLIENT_ID_H

#include "gateway/http/tokens.h"

struct MHD_Connection;

uint64_t client_id_of_token(const struct rights *rights);

/* The connection must have a valid client certificate. */
uint64_t client_id_of_certificate(struct MHD_Connection *connection);

/* All IPv6 addresses of one /64 network are one client, because a host can choose among them. */
uint64_t client_id_of_address(struct MHD_Connection *connection);

#endif
