/* private.c - the small functions of client/private.h that change settings of a handle or of a
 * pending put. */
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

void puts_waive_order(struct ca *ca)
{
    ca->is_unordered = true;
}

void put_limit_wait(struct ca *ca, uint64_t number, uint64_t deadline_ms, uint64_t *retry_after_ms)
{
    struct client_request *put = requests_find(ca, number);
    if (put == NULL)
        return;
    put->attempt.deadline_ms = deadline_ms;
    put->retry_after_ms = retry_after_ms;
}

bool put_is_held_up(struct ca *ca, uint64_t number, struct ca_error *reason)
{
    const struct client_request *put = requests_find(ca, number);
    if (put == NULL || (put->attempt.error != ERR_QUOTA && put->attempt.error != ERR_VALIDATOR))
        return false;
    client_set_error(reason, CA_REFUSED, put->attempt.error, put->result.error.detail);
    return true;
}

void reads_limit_time(struct ca *ca, uint64_t limit_us, uint64_t *cpu_us)
{
    ca->read_limit_us = limit_us;
    ca->read_cpu_us = cpu_us;
}

void reads_set_linearizable(struct ca *ca, bool is_linearizable)
{
    ca->options.linearizable = is_linearizable;
    ca->options.max_lag_ms = 0;
}

void seen_forget(struct ca *ca)
{
    ca->seen = 0;
}

void seen_forget_stale(struct ca *ca)
{
    ca->is_stale = false;
}
