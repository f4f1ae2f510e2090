/* links.h - the routes that list other routes. */
#ifndef GATEWAY_HANDLERS_LINKS_H
#define GATEWAY_HANDLERS_LINKS_H

#include "gateway/http/http_request.h"

/* GET / returns relative links. GET /diagnostics returns absolute URLs, because clients of the
 * earlier Go implementation of changeagent expect them. If the gateway is served under a path
 * prefix, GET /PREFIX without a trailing slash also returns absolute URLs. */
http_step links_root_start, links_diagnostics_start;

#endif
