#include "protocol/tables/consumer_expiry.h"

#include "protocol/log/change.h"
#include "protocol/tables/consumer_pack.h"

static const char *lockout_at(const struct consumer_expiry *at, const struct consumer_row *row,
                              uint64_t ts)
{
    if (change_writer(row->writer).size > 0 && revocations_has(at->revocations, row->writer))
        return CONSUMER_LOCKOUT_REVOKED;
    bool has_ended = row->until_s != 0 && row->until_s <= ts / TABLE_NS_PER_S;
    return has_ended ? "its certificate has expired" : NULL;
}

/* Signals that the thread is alive. One entry can change every row, which takes longer than a
 * thread may go without such a signal. */
static void show_alive(const struct consumer_set *set)
{
    if (set->show_alive != NULL)
        set->show_alive();
}

/* Removes the expired rows of a block. If no row remains, the block itself is removed. */
static void sweep_block(const struct consumer_expiry *at, struct consumer_set *set,
                        struct consumer_block *block, struct bytes *updates)
{
    show_alive(set);
    block->sweep_at = UINT64_MAX;
    block->has_overdue = false;
    for (uint32_t i = block->rows.count; i-- > 0;) {
        const struct consumer_row row = consumer_pack_row(block->rows.at[i]);
        if (consumer_expiry_is_due(at, &row))
            consumer_set_drop(set, block->first + i, updates);
        else if (consumer_set_expires_at(&row) <= at->ts)
            block->has_overdue = true;
        else
            block->sweep_at = min_u64(block->sweep_at, consumer_set_expires_at(&row));
    }
}

/* Restarts the expiry period of each unexpired row whose period is more than half over. `block`
 * stays valid, because replacing a row does not move the blocks. */
static void reprieve_block(const struct consumer_expiry *at, uint64_t ts, struct consumer_set *set,
                           const struct consumer_block *block, struct bytes *updates)
{
    show_alive(set);
    for (uint32_t i = 0; i < block->rows.count; i++) {
        struct consumer_row row = consumer_pack_row(block->rows.at[i]);
        uint64_t end = consumer_set_expires_at(&row);
        if (row.expire_s == 0 || end <= at->ts || end >= ts + row.expire_s * TABLE_NS_PER_S / 2)
            continue;
        row.reprieved = ts;
        consumer_set_store(set, &row);
        consumer_set_encode_update(set, consumer_pack_name(block->rows.at[i]), updates);
    }
}

const char *consumer_expiry_lockout(const struct consumer_expiry *at,
                                    const struct consumer_row *row)
{
    return lockout_at(at, row, at->ts);
}

bool consumer_expiry_is_due(const struct consumer_expiry *at, const struct consumer_row *row)
{
    uint64_t end = consumer_set_expires_at(row);
    if (row->expire_s == 0 || at->ts < end)
        return false;
    return consumer_set_is_rejection(row) ||
           (row->report_history == at->history && lockout_at(at, row, end) == NULL);
}

void consumer_expiry_sweep(const struct consumer_expiry *at, struct consumer_set *set,
                           struct bytes *updates)
{
    if (set->swept_history != at->history)
        consumer_expiry_reconsider(set);
    set->swept_history = at->history;
    for (uint32_t i = set->block_count; i-- > 0;)
        if (set->blocks[i].sweep_at <= at->ts)
            sweep_block(at, set, &set->blocks[i], updates);
}

void consumer_expiry_reconsider(struct consumer_set *set)
{
    for (uint32_t i = 0; i < set->block_count; i++)
        if (set->blocks[i].has_overdue)
            set->blocks[i].sweep_at = 0;
}

void consumer_expiry_begin_term(const struct consumer_expiry *at, uint64_t ts,
                                struct consumer_set *set, struct bytes *updates)
{
    consumer_expiry_sweep(at, set, updates);
    for (uint32_t i = 0; i < set->block_count; i++)
        if (set->blocks[i].sweep_at != UINT64_MAX)
            reprieve_block(at, ts, set, &set->blocks[i], updates);
}
