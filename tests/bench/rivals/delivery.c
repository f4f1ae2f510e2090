#include "tests/bench/rivals/delivery.h"

#include <assert.h>

void delivery_start_write(struct delivery *delivery, uint64_t now_us)
{
    assert(delivery->started < DELIVERY_WRITES_MAX);
    delivery->started_us[delivery->started++] = now_us;
}

void delivery_add_write(struct delivery *delivery, uint64_t now_us)
{
    assert(delivery->acked < DELIVERY_WRITES_MAX);
    delivery->acked_us[delivery->acked++] = now_us;
}

void delivery_add_event(struct delivery *delivery, uint64_t *seen, uint64_t count, uint64_t now_us)
{
    for (; *seen < count; ++*seen) {
        if (*seen < delivery->first_measured)
            continue;
        histogram_add(delivery->times,
                      *seen < delivery->acked ? now_us - delivery->acked_us[*seen] : 0);
        histogram_add(&delivery->from_start, now_us - delivery->started_us[*seen]);
    }
}
