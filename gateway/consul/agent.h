/* agent.h - the Consul API routes that describe the server: /v1/status/, /v1/agent/self and
 * /v1/catalog/. */
#ifndef GATEWAY_CONSUL_AGENT_H
#define GATEWAY_CONSUL_AGENT_H

#include "gateway/http/http_request.h"

enum http_next consul_status_start(struct http_request *request);
enum http_next consul_agent_self_start(struct http_request *request);
enum http_next consul_datacenters_start(struct http_request *request);
enum http_next consul_register_start(struct http_request *request);

#endif
