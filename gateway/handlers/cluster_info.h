/* cluster_info.h - handlers that report on the cluster: health, members, diagnostics and status. */
#ifndef GATEWAY_HANDLERS_CLUSTER_INFO_H
#define GATEWAY_HANDLERS_CLUSTER_INFO_H

#include "gateway/http/http_request.h"

http_step health_start;
http_step ready_start;
http_step hooks_start;
http_step members_start;     /* GET /cluster and /cluster/members */
http_step diagnostics_start; /* GET /diagnostics/… */
http_step status_start;

#endif
