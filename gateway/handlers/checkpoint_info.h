/* checkpoint_info.h - GET /checkpoints: lists the checkpoints whose scope the token may read. */
#ifndef GATEWAY_HANDLERS_CHECKPOINT_INFO_H
#define GATEWAY_HANDLERS_CHECKPOINT_INFO_H

#include "gateway/http/http_request.h"

http_step checkpoint_info_start;

#endif
