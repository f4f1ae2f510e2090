#include "gateway/consul/kv_read.h"

#include "gateway/consul/wire.h"

enum http_next consul_kv_read_start(struct http_request *request)
{
    return consul_wire_unsupported(request, "This route");
}
