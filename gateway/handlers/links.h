/* links.h - the routes that list other routes. */
#ifndef GATEWAY_HANDLERS_LINKS_H
#define GATEWAY_HANDLERS_LINKS_H

#include "gateway/http/http_request.h"

/* GET / returns relative links. A request for the gateway's path prefix without a trailing slash,
 * or for /diagnostics, returns absolute URLs, which clients of the earlier Go program expect. */
http_step links_root_start, links_diagnostics_start;

#endif
