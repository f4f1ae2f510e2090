#include "consensus/retirement.h"

#include <string.h>

static bool is_dismissed(const struct retirement_record *record, uint64_t successor)
{
    for (uint32_t i = 0; i < RETIREMENT_DISMISSED_MAX; i++)
        if (record->dismissed[i] == successor)
            return true;
    return false;
}

static void dismiss(struct retirement *retirement, uint64_t successor)
{
    struct retirement_record *record = &retirement->record;
    memmove(&record->dismissed[1], &record->dismissed[0],
            sizeof record->dismissed - sizeof *record->dismissed);
    record->dismissed[0] = successor;
    if (record->successor == successor)
        record->successor = record->sender = 0;
    *retirement = (struct retirement){.record = *record};
}

void retirement_set_self(struct retirement *retirement, uint64_t history, uint64_t incarnation)
{
    if (retirement->record.history != history || retirement->record.incarnation != incarnation)
        *retirement =
            (struct retirement){.record = {.history = history, .incarnation = incarnation}};
}

enum retirement_verdict retirement_on_notice(struct retirement *retirement,
                                             const struct retirement_notice *notice,
                                             uint64_t now_ms)
{
    struct retirement_record *record = &retirement->record;
    if (notice->successor == 0 || is_dismissed(record, notice->successor))
        return RETIREMENT_DISMISSED;
    if (record->successor != 0)
        return RETIREMENT_ACCEPTED;
    if (notice->sender_claimed_ms != 0 &&
        now_ms < notice->sender_claimed_ms + RETIREMENT_QUIET_MS) {
        retirement->pending = notice->successor;
        retirement->pending_sender = notice->sender;
        return RETIREMENT_UNDECIDED;
    }
    record->successor = notice->successor;
    record->sender = notice->sender;
    *retirement = (struct retirement){.record = *record};
    return RETIREMENT_ACCEPTED;
}

/* Dismisses a RETIRE notice once its sender has kept sending CLAIM messages for
 * RETIREMENT_QUIET_MS, which shows that the sender still runs in our cluster. A single claim is not
 * enough: claims from a process that has exited can arrive late, but they then arrive in one
 * burst. */
void retirement_on_claim(struct retirement *retirement, uint64_t sender, uint64_t now_ms)
{
    const struct retirement_record *record = &retirement->record;
    uint64_t successor = record->sender == sender               ? record->successor
                         : retirement->pending_sender == sender ? retirement->pending
                                                                : 0;
    if (successor == 0)
        return;
    if (retirement->claimed_since_ms == 0)
        retirement->claimed_since_ms = now_ms;
    else if (now_ms >= retirement->claimed_since_ms + RETIREMENT_QUIET_MS)
        dismiss(retirement, successor);
}

void retirement_reinstate(struct retirement *retirement)
{
    if (retirement->record.successor != 0)
        dismiss(retirement, retirement->record.successor);
}
