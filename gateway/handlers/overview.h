/* overview.h - GET /overview: runs the checks of `changeagent doctor` on the cluster state that the
 * gateway has collected. */
#ifndef GATEWAY_HANDLERS_OVERVIEW_H
#define GATEWAY_HANDLERS_OVERVIEW_H

#include "gateway/http/http_request.h"

http_step overview_start;

#endif
