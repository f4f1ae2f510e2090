#include "client/c/follow/manual_ack.h"

#include "common/clock.h"

void manual_ack_begin(struct manual_ack *acks)
{
    *acks = (struct manual_ack){.delivered = -1, .acked = -1, .state_last = -1, .state_end = -1};
    random_fill(&acks->resets, sizeof acks->resets);
}

void manual_ack_on_reset(struct manual_ack *acks)
{
    acks->resets++;
    acks->delivered = acks->acked = acks->state_end = -1;
    manual_ack_on_change(acks, 0, true);
}

void manual_ack_on_change(struct manual_ack *acks, uint64_t id, bool is_state)
{
    if (acks->acked >= acks->delivered)
        acks->acked = (int64_t)id - 1;
    if (is_state)
        acks->state_last = (int64_t)id;
    else if (acks->delivered == acks->state_last)
        acks->state_end = (int64_t)id - 1;
    acks->delivered = (int64_t)id;
}

struct ca_token manual_ack_token(const struct manual_ack *acks)
{
    return acks->delivered < 0 ? (struct ca_token){0}
                               : (struct ca_token){acks->resets, (uint64_t)acks->delivered};
}

void manual_ack_take(struct manual_ack *acks, struct ca_token token)
{
    int64_t id = (int64_t)token.id;
    acks->batches++;
    if (token.resets == acks->resets && id > acks->acked && id <= acks->delivered)
        acks->acked = id;
}

bool manual_ack_limit(const struct manual_ack *acks, uint64_t *position)
{
    if (acks->acked >= acks->delivered)
        return true;
    *position = (uint64_t)(acks->acked > acks->state_end ? acks->acked : acks->state_end);
    return acks->acked >= acks->state_last;
}
