/* metrics.h - GET /metrics: exports the metrics of metrics.def to Prometheus. */
#ifndef GATEWAY_HANDLERS_METRICS_H
#define GATEWAY_HANDLERS_METRICS_H

#include "gateway/http/http_request.h"

http_step metrics_start;

#endif
