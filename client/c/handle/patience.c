#include "client/c/handle/patience.h"

enum { PROMPT_MS = 250 }; /* a PONG that takes longer than this was delayed by other traffic */

enum patience_verdict patience_check(struct patience *patience, const struct patience_link *link,
                                     uint64_t now_ms)
{
    bool is_confirmed = patience->probe_ms != 0 && link->confirmed_ms >= patience->probe_ms;
    if (now_ms >= link->moved_ms + link->silence_ms)
        return PATIENCE_OVERDUE;
    if (!is_confirmed)
        return patience->probe_ms == 0 ? PATIENCE_PROBE : PATIENCE_WAIT;
    bool was_delayed =
        link->uploaded_ms > patience->sent_ms || now_ms > patience->probe_ms + PROMPT_MS;
    if (patience->has_arrived || !was_delayed)
        return PATIENCE_OVERDUE;
    patience->has_arrived = true;
    patience->probe_ms = 0;
    return PATIENCE_RESTART;
}
