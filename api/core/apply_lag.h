/* apply_lag.h - PURE: how long the oldest committed entry has waited to be applied on this node.
 *
 * Under a continuous load, some entries are always waiting, so the time since the node was last
 * fully caught up does not measure its lag. Instead, the leader's commit index is sampled, and the
 * lag is the age of the oldest sample that is not applied yet.
 *
 * On a slow link, the commit index is already old when it arrives, because it travels with the
 * entries. The samples alone would therefore underestimate the lag. So the node also measures how
 * long it has continuously been missing committed entries, and reports the larger of the two
 * times. */
#ifndef API_CORE_APPLY_LAG_H
#define API_CORE_APPLY_LAG_H

#include <stdint.h>

enum { APPLY_LAG_STEP_MS = 100, APPLY_LAG_SAMPLES = 32 };

/* The largest lag that can always be measured. A longer lag can fill the array of samples, in which
 * case the oldest sample is dropped. */
enum { APPLY_LAG_EXACT_MS = (APPLY_LAG_SAMPLES - 1) * APPLY_LAG_STEP_MS };

struct apply_lag_sample {
    uint64_t begun_ms;
    uint64_t commit; /* the highest commit index within APPLY_LAG_STEP_MS of begun_ms */
};

/* A zeroed struct means that no entry is waiting. */
struct apply_lag {
    struct apply_lag_sample samples[APPLY_LAG_SAMPLES]; /* oldest first */
    uint32_t count;
    /* The time at which this node began to be missing committed entries; 0 if none is missing. */
    uint64_t missing_since_ms;
};

struct apply_lag_indexes {
    uint64_t commit; /* the leader's commit index */
    uint64_t received, applied;
};

/* Returns the lag in milliseconds, which can be too high by up to APPLY_LAG_STEP_MS. A lag above
 * APPLY_LAG_EXACT_MS may be underestimated, but is never reported as less than
 * APPLY_LAG_EXACT_MS. */
uint64_t apply_lag_update(struct apply_lag *lag, struct apply_lag_indexes indexes, uint64_t now_ms);

#endif
