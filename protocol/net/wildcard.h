/* wildcard.h - decides whether the host `*` of an encrypted port includes IPv6.
 *
 * On an unencrypted port, `*` never includes IPv6, because a firewall may protect that port only on
 * IPv4. */
#ifndef PROTOCOL_NET_WILDCARD_H
#define PROTOCOL_NET_WILDCARD_H

#include "common/endpoint.h"
#include "common/service.h"

/* If the host of `listen` is `*` and the servers may use IPv6, writes the endpoint with the host
 * [::] to `text` and returns `text`. Otherwise returns `listen`. The IP addresses in `advertise`,
 * node/address, node/server and node/join determine whether IPv6 is in use. If these options
 * contain no IP address, this machine's own addresses are checked. `listen` and `advertise` may be
 * NULL. */
const char *wildcard_resolve(const struct service_base *base, const char *listen,
                             const char *advertise, char text[SERVER_ADDRESS_MAX]);

#endif
