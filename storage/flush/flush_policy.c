#include "storage/flush/flush_policy.h"

/* On a full disk, a checkpoint is attempted only if it will allow space to be freed. */
static bool is_checkpoint_due(const struct flush_facts *facts)
{
    if (facts->now_ms < facts->not_before_ms)
        return false;
    if (facts->has_moved_data || (!facts->is_durable && facts->purge_waits))
        return true;
    if (facts->is_durable || facts->is_disk_full)
        return false;
    return facts->seal_waits || !facts->has_checkpointed ||
           facts->now_ms - facts->checkpoint_ms >= FLUSH_CHECKPOINT_MS;
}

/* No flush is due while the disk is full. The buffer stays small in that case, because the journal
 * accepts no entries either. */
static bool is_flush_due(const struct flush_facts *facts)
{
    bool is_growing = facts->now_ms - facts->added_ms < FLUSH_PAUSE_MS;
    uint64_t wait_ms = is_growing && !facts->has_ttl ? FLUSH_GROWING_WAIT_MS : FLUSH_WAIT_MS;
    bool has_waited = facts->is_dirty && facts->now_ms - facts->flushed_ms >= wait_ms;
    return (facts->is_full || has_waited) && !facts->is_disk_full;
}

enum flush_action flush_policy_decide(const struct flush_facts *facts)
{
    if (is_checkpoint_due(facts))
        return FLUSH_ACTION_CHECKPOINT;
    if (!is_flush_due(facts))
        return FLUSH_ACTION_STEP;
    bool is_snapshot_turn = facts->is_snapshot_due && facts->now_ms < facts->pause_end_ms;
    return facts->steps_due > 0 || is_snapshot_turn ? FLUSH_ACTION_STEP_OR_FLUSH
                                                    : FLUSH_ACTION_FLUSH;
}
