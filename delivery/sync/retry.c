#include "delivery/sync/retry.h"

#include "client/program/print_text.h"
#include "common/clock.h"

#include <inttypes.h>
#include <stdio.h>

void retry_later(struct retry *retry, const struct failure *failure, uint64_t id, bool is_last)
{
    char change[64] = "";
    retry->state = RETRY_DEFERRED;
    retry->failure = *failure;
    retry->pause_ms = min_u64(max_u64(2 * retry->pause_ms, RETRY_MIN_MS), RETRY_MAX_MS);
    retry->due_ms = clock_now_ms() + retry->pause_ms;
    if (retry->is_rejected)
        snprintf(change, sizeof change, "change %" PRIu64 " was not applied: ", id);
    if (is_last)
        print_stderr("sync: %s%s", change, failure->text);
    else
        print_stderr("sync: %s%s; retrying in %" PRIu64 " s", change, failure->text,
                     retry->pause_ms / 1000);
}
