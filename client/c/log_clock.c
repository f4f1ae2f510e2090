#include "client/c/client.h"

#include "common/clock.h"

enum { OLD_MS = 60000 };

uint64_t ca_log_time(struct ca *ca)
{
    uint64_t age_ms = clock_now_ms() - ca->log_now_ms;
    if (ca->log_now == 0)
        return clock_wall_ns(NULL);
    ca->needs_log_now = ca->needs_log_now || age_ms > OLD_MS;
    return ca->log_now + age_ms * 1000000;
}
