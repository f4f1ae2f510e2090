#include "gateway/consul/txn.h"

#include "gateway/consul/wire.h"

enum http_next consul_txn_start(struct http_request *request)
{
    return consul_wire_unsupported(request, "This route");
}
