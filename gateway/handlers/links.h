/* links.h - the routes that list other routes. */
#ifndef GATEWAY_HANDLERS_LINKS_H
#define GATEWAY_HANDLERS_LINKS_H

#include "gateway/http/http_request.h"

/* The links of `/` are relative. Those of the prefix without a slash and of /diagnostics are
 * absolute URLs, which clients of the earlier Go program expect. */
http_step links_root_start, links_diagnostics_start;

#endif
