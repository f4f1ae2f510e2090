/* txn.h - PUT /v1/txn. */
#ifndef GATEWAY_CONSUL_TXN_H
#define GATEWAY_CONSUL_TXN_H

#include "gateway/http/http_request.h"

enum http_next consul_txn_start(struct http_request *request);

#endif
