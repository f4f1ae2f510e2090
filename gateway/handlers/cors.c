#include "gateway/handlers/cors.h"

#include "gateway/cluster/gateway.h"

#include <microhttpd.h>
#include <strings.h>

/* Returns the origin of the request if it is allowed, else NULL. */
static const char *allowed_origin(const struct http_request *request)
{
    const struct option_list *allowed = &request->gateway->cors_origins;
    const char *origin = http_request_header(request, "Origin");
    for (uint32_t i = 0; origin != NULL && i < allowed->count; i++)
        if (strcmp(allowed->at[i], "*") == 0 || strcasecmp(allowed->at[i], origin) == 0)
            return origin;
    return NULL;
}

bool cors_is_preflight(const struct http_request *request, const char *method)
{
    return strcmp(method, "OPTIONS") == 0 && allowed_origin(request) != NULL &&
           http_request_header(request, "Access-Control-Request-Method") != NULL;
}

void cors_add_headers(const struct http_request *request, struct MHD_Response *response)
{
    if (request->gateway->cors_origins.count == 0)
        return;
    const char *origin = allowed_origin(request);
    const char *headers = http_request_header(request, "Access-Control-Request-Headers");
    MHD_add_response_header(response, "Vary", "Origin");
    if (origin == NULL)
        return;
    MHD_add_response_header(response, "Access-Control-Allow-Origin", origin);
    MHD_add_response_header(response, "Access-Control-Expose-Headers",
                            "ETag, Retry-After, Changeagent-Stale");
    if (request->reply.status != HTTP_NO_CONTENT)
        return;
    MHD_add_response_header(response, "Access-Control-Allow-Methods", "GET, POST, PUT, DELETE");
    MHD_add_response_header(response, "Access-Control-Max-Age", "600");
    if (headers != NULL)
        MHD_add_response_header(response, "Access-Control-Allow-Headers", headers);
}
