/* retry.h - work of `sync` that is attempted until it succeeds, with growing pauses. */
#ifndef DELIVERY_SYNC_RETRY_H
#define DELIVERY_SYNC_RETRY_H

#include "delivery/sync/failure.h"

#include <stdint.h>

enum { RETRY_MIN_MS = 1000, RETRY_MAX_MS = 30000 };

enum retry_state {
    RETRY_IDLE,     /* nothing is scheduled */
    RETRY_WANTED,   /* the first attempt for the last state is scheduled */
    RETRY_DEFERRED, /* an attempt is scheduled, but no report waits for it */
};

/* A zeroed retry is not scheduled, and has not failed. */
struct retry {
    enum retry_state state;
    uint64_t due_ms, pause_ms;
    bool is_rejected;       /* the state or a command caused the failure, not the system */
    struct failure failure; /* why the last attempt failed */
};

/* Logs the failure for the state `id`, and schedules the next attempt. `is_last` says that the
 * process will exit instead. */
void retry_later(struct retry *retry, const struct failure *failure, uint64_t id, bool is_last);

static inline bool retry_has_failed(const struct retry *retry)
{
    return retry->failure.text[0] != '\0';
}

#endif
