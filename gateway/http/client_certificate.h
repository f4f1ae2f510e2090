/* client_certificate.h - checks that a client presented a certificate of the configured CA. */
#ifndef GATEWAY_HTTP_CLIENT_CERTIFICATE_H
#define GATEWAY_HTTP_CLIENT_CERTIFICATE_H

#include <stdbool.h>

struct MHD_Connection;

/* Returns true if the client's TLS certificate passes verification. A certificate that lists
 * purposes (extended key usage) must list client authentication. */
bool client_certificate_is_valid(struct MHD_Connection *connection);

#endif
