#include "gateway/consul/session.h"

#include "gateway/consul/wire.h"

enum http_next consul_session_create_start(struct http_request *request)
{
    return consul_wire_unsupported(request, "This route");
}

enum http_next consul_session_renew_start(struct http_request *request)
{
    return consul_wire_unsupported(request, "This route");
}

enum http_next consul_session_destroy_start(struct http_request *request)
{
    return consul_wire_unsupported(request, "This route");
}

enum http_next consul_session_read_start(struct http_request *request)
{
    return consul_wire_unsupported(request, "This route");
}
