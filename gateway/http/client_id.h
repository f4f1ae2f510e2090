/* client_id.h - derives a numeric client id from a token, a certificate or a source address. */
#ifndef GATEWAY_HTTP_CLIENT_ID_H
#define GATEWAY_HTTP_CLIENT_ID_H

#include "gateway/http/tokens.h"

struct MHD_Connection;

uint64_t client_id_of_token(const struct rights *rights);

/* The connection must have a valid client certificate. */
uint64_t client_id_of_certificate(struct MHD_Connection *connection);

/* Returns the id for the connection's source address. All IPv6 addresses in the same /64 network
 * get the same id, because a single host can use any address in its network. */
uint64_t client_id_of_address(struct MHD_Connection *connection);

#endif
