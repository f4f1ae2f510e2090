#include "api/apply_lag.h"

#include <string.h>

static void drop_oldest(struct apply_lag *lag)
{
    lag->count--;
    memmove(lag->samples, lag->samples + 1, lag->count * sizeof *lag->samples);
}

static void add_sample(struct apply_lag *lag, uint64_t commit, uint64_t now_ms)
{
    if (lag->count > 0) {
        struct apply_lag_sample *newest = &lag->samples[lag->count - 1];
        if (commit <= newest->commit)
            return;
        if (now_ms - newest->begun_ms < APPLY_LAG_STEP_MS) {
            newest->commit = commit;
            return;
        }
    }
    if (lag->count == APPLY_LAG_SAMPLES)
        drop_oldest(lag);
    lag->samples[lag->count++] = (struct apply_lag_sample){now_ms, commit};
}

uint64_t apply_lag_update(struct apply_lag *lag, uint64_t applied, uint64_t commit, uint64_t now_ms)
{
    if (applied >= commit) {
        lag->count = 0;
        return 0;
    }
    while (lag->count > 0 && lag->samples[0].commit <= applied)
        drop_oldest(lag);
    add_sample(lag, commit, now_ms);
    return now_ms - lag->samples[0].begun_ms;
}
