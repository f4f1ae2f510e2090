#include "protocol/tables/consumer_expiry.h"

#include "protocol/log/change.h"

static const char *lockout_at(const struct consumer_expiry *at, const struct consumer_row *row,
                              uint64_t ts)
{
    if (change_writer(row->writer).size > 0 && revocations_has(at->revocations, row->writer))
        return "its key was revoked";
    bool has_ended = row->until_s != 0 && row->until_s <= ts / TABLE_NS_PER_S;
    return has_ended ? "its certificate has expired" : NULL;
}

static uint64_t end_of(const struct consumer_row *row)
{
    return max_u64(row->acked, row->reprieved) + row->expire_s * TABLE_NS_PER_S;
}

const char *consumer_expiry_lockout(const struct consumer_expiry *at,
                                    const struct consumer_row *row)
{
    return lockout_at(at, row, at->ts);
}

bool consumer_expiry_is_due(const struct consumer_expiry *at, const struct consumer_row *row)
{
    uint64_t end = end_of(row);
    if (row->expire_s == 0 || at->ts < end)
        return false;
    return consumer_set_is_rejection(row) ||
           (row->report_history == at->history && lockout_at(at, row, end) == NULL);
}

void consumer_expiry_sweep(const struct consumer_expiry *at, struct consumer_set *set,
                           struct bytes *updates)
{
    for (uint32_t slot = set->count; slot-- > 0;)
        if (consumer_expiry_is_due(at, set->at[slot]))
            consumer_set_drop(set, slot, updates);
}

void consumer_expiry_begin_term(const struct consumer_expiry *at, uint64_t ts,
                                struct consumer_set *set, struct bytes *updates)
{
    consumer_expiry_sweep(at, set, updates);
    for (uint32_t slot = 0; slot < set->count; slot++) {
        struct consumer_row row = *set->at[slot];
        uint64_t end = end_of(&row);
        if (row.expire_s == 0 || end <= at->ts || end >= ts + row.expire_s * TABLE_NS_PER_S / 2)
            continue;
        row.reprieved = ts;
        consumer_set_store(set, &row);
        consumer_set_encode_update(set, set->at[slot]->name, updates);
    }
}
