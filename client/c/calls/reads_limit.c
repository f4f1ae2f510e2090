#include "client/private.h"

#include "client/c/handle/client.h"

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
