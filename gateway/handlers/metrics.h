/* metrics.h - GET /metrics: what metrics.def lists, for Prometheus. */
#ifndef GATEWAY_HANDLERS_METRICS_H
#define GATEWAY_HANDLERS_METRICS_H

#include "gateway/http/http_request.h"

http_step metrics_start;

#endif
