/* validator_info.h - GET /validators: lists the validators, with the state and the request counters
 * that the leader reports for each validator. */
#ifndef GATEWAY_HANDLERS_VALIDATOR_INFO_H
#define GATEWAY_HANDLERS_VALIDATOR_INFO_H

#include "gateway/http/http_request.h"

http_step validator_info_start;

#endif
