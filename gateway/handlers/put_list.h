/* put_list.h - GET /puts lists the puts that changed keys under a prefix. GET /rollouts lists the
 * latest puts to watched prefixes, and how many watchers have received each put. */
#ifndef GATEWAY_HANDLERS_PUT_LIST_H
#define GATEWAY_HANDLERS_PUT_LIST_H

#include "gateway/http/http_request.h"

http_step put_list_start, put_list_rollouts_start;

#endif
