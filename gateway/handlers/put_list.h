/* put_list.h - GET /puts: the puts under a prefix. GET /rollouts: the latest puts that watchers
 * follow, with their progress. */
#ifndef GATEWAY_HANDLERS_PUT_LIST_H
#define GATEWAY_HANDLERS_PUT_LIST_H

#include "gateway/http/http_request.h"

http_step put_list_start, put_list_rollouts_start;

#endif
