#include "client/private.h"

#include "client/c/handle/client.h"

void put_order_waive(struct ca *ca, uint64_t number)
{
    struct client_request *put = requests_find(ca, number);
    if (put == NULL || !put->pipelined)
        return;
    pipeline_remove(ca, put);
    put->pipelined = false;
    put->message.put.unordered = true;
    requests_enqueue(ca, put);
}
