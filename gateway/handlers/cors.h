/* cors.h - lets pages of the origins in `cors_origins` use the gateway from a browser. */
#ifndef GATEWAY_HANDLERS_CORS_H
#define GATEWAY_HANDLERS_CORS_H

#include "gateway/http/http_request.h"

struct MHD_Response;

/* Returns true for a preflight request of an allowed origin. It needs no token. */
bool cors_is_preflight(const struct http_request *request, const char *method);

/* Adds the headers that the reply to this request needs, if any. */
void cors_add_headers(const struct http_request *request, struct MHD_Response *response);

#endif
