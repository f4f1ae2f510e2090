/* machine_info.h - the handler that lists the machines with their states. */
#ifndef GATEWAY_HANDLERS_MACHINE_INFO_H
#define GATEWAY_HANDLERS_MACHINE_INFO_H

#include "gateway/http/http_request.h"

http_step machine_info_start; /* GET /machines */

#endif
