/* kv_write.h - PUT and DELETE of /v1/kv/. */
#ifndef GATEWAY_CONSUL_KV_WRITE_H
#define GATEWAY_CONSUL_KV_WRITE_H

#include "gateway/http/http_request.h"

enum http_next consul_kv_write_start(struct http_request *request);

#endif
