/* session.h - the routes under /v1/session/. */
#ifndef GATEWAY_CONSUL_SESSION_H
#define GATEWAY_CONSUL_SESSION_H

#include "gateway/http/http_request.h"

enum http_next consul_session_create_start(struct http_request *request);
enum http_next consul_session_renew_start(struct http_request *request);
enum http_next consul_session_destroy_start(struct http_request *request);
enum http_next consul_session_read_start(struct http_request *request);

#endif
