/* retry.h - schedules retries of a failed operation of `sync`, with exponential backoff. */
#ifndef DELIVERY_SYNC_RETRY_H
#define DELIVERY_SYNC_RETRY_H

#include "delivery/sync/failure.h"

#include <stdint.h>

enum { RETRY_MIN_MS = 1000, RETRY_MAX_MS = 30000 };

enum retry_state {
    RETRY_IDLE,   /* nothing is scheduled */
    RETRY_WANTED, /* the first attempt for the newest data is scheduled */
    /* An attempt is scheduled, but `sync` may report its status to the cluster without waiting for
     * the result of that attempt. */
    RETRY_DEFERRED,
};

/* A zeroed retry is not scheduled, and has not failed. */
struct retry {
    enum retry_state state;
    uint64_t due_ms, pause_ms;
    /* True if the failure was caused by the published data or by a hook command, rather than by a
     * system error. */
    bool is_rejected;
    struct failure failure; /* why the last attempt failed */
};

/* Logs the failure to apply change `id`, and schedules the next attempt. If `is_last` is set, the
 * process is about to exit, so the message does not announce a retry. */
void retry_later(struct retry *retry, const struct failure *failure, uint64_t id, bool is_last);

static inline bool retry_has_failed(const struct retry *retry)
{
    return retry->failure.text[0] != '\0';
}

#endif
