#include "gateway/consul/kv_write.h"

#include "gateway/consul/wire.h"

enum http_next consul_kv_write_start(struct http_request *request)
{
    return consul_wire_unsupported(request, "This route");
}
