/* kv_read.h - GET /v1/kv/. */
#ifndef GATEWAY_CONSUL_KV_READ_H
#define GATEWAY_CONSUL_KV_READ_H

#include "gateway/http/http_request.h"

enum http_next consul_kv_read_start(struct http_request *request);

#endif
