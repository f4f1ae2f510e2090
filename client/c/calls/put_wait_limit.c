#include "client/private.h"

#include "client/c/handle/client.h"

void put_limit_wait(struct ca *ca, uint64_t number, uint64_t deadline_ms, uint64_t *retry_after_ms)
{
    struct client_request *put = requests_find(ca, number);
    if (put == NULL)
        return;
    put->attempt.deadline_ms = deadline_ms;
    put->retry_after_ms = retry_after_ms;
}
