/* key_diff.h - GET /diff: a page of the keys that differ between two points in the log. */
#ifndef GATEWAY_HANDLERS_KEY_DIFF_H
#define GATEWAY_HANDLERS_KEY_DIFF_H

#include "gateway/http/http_request.h"

http_step key_diff_start;

#endif
