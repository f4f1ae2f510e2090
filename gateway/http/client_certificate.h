/* client_certificate.h - whether a client has shown a certificate of the CA that is asked for. */
#ifndef GATEWAY_HTTP_CLIENT_CERTIFICATE_H
#define GATEWAY_HTTP_CLIENT_CERTIFICATE_H

#include <stdbool.h>

struct MHD_Connection;

/* A certificate that lists purposes (extended key usage) must list client authentication. */
bool client_certificate_is_valid(struct MHD_Connection *connection);

#endif
