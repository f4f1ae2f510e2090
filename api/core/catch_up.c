#include "api/core/catch_up.h"

#include "common/bytes.h"

static void note_offset(struct catch_up *catch_up, uint64_t log_ms, uint64_t own_ms)
{
    int64_t offset_ms = (int64_t)log_ms - (int64_t)own_ms;
    if (log_ms == 0)
        return;
    if (catch_up->offset_ms == 0 || offset_ms > catch_up->offset_ms)
        catch_up->offset_ms = offset_ms;
    if (catch_up->period_offset_ms == 0 || offset_ms > catch_up->period_offset_ms)
        catch_up->period_offset_ms = offset_ms;
}

static void note_entry(struct catch_up *catch_up, const struct catch_up_facts *facts,
                       uint64_t now_ms)
{
    if (now_ms >= catch_up->period_end_ms) {
        catch_up->offset_ms = catch_up->period_offset_ms;
        catch_up->period_offset_ms = 0;
        catch_up->period_end_ms = now_ms + CATCH_UP_PERIOD_MS;
    }
    note_offset(catch_up, facts->log_ms, facts->log_heard_ms);
    if (facts->entry_ms == catch_up->entry_ms)
        return;
    note_offset(catch_up, facts->entry_ms, now_ms);
    catch_up->entry_ms = facts->entry_ms;
    catch_up->is_late = facts->has_leader && (int64_t)now_ms + catch_up->offset_ms >
                                                 (int64_t)facts->entry_ms + CATCH_UP_LATE_MS;
}

/* Checks whether the read index that was requested because of a late entry has arrived, and if so,
 * raises the target to that index. If the reply came quickly and the index is already applied, the
 * node was not really behind: a clock has drifted or was set back. In that case the clock offsets
 * are reset. */
static void note_index(struct catch_up *catch_up, const struct catch_up_facts *facts,
                       uint64_t now_ms)
{
    uint64_t waited_ms = now_ms - catch_up->began_ms;
    if (facts->index_asked_ms < catch_up->began_ms) {
        catch_up->needs_index = facts->has_leader || waited_ms < CATCH_UP_INDEX_MS;
        return;
    }
    catch_up->needs_index = false;
    catch_up->target = max_u64(catch_up->target, facts->index);
    if (facts->index <= facts->applied && waited_ms < CATCH_UP_LATE_MS / 2)
        catch_up->offset_ms = catch_up->period_offset_ms = 0;
}

static bool is_far_behind(const struct catch_up_facts *facts)
{
    return facts->applied < facts->commit &&
           (facts->behind_ms > CATCH_UP_FAR_MS || facts->applied < facts->regained);
}

static bool is_behind(const struct catch_up *catch_up, const struct catch_up_facts *facts)
{
    return catch_up->is_late || is_far_behind(facts) ||
           max_u64(facts->received, facts->applied) < facts->commit;
}

static void begin_round(struct catch_up *catch_up, const struct catch_up_facts *facts,
                        uint64_t previous_round_ms, uint64_t now_ms)
{
    catch_up->is_holding = true;
    catch_up->needs_index = catch_up->is_late;
    catch_up->is_late = false;
    catch_up->target = facts->commit;
    catch_up->began_ms = now_ms;
    catch_up->previous_round_ms = previous_round_ms;
}

static void end_round(struct catch_up *catch_up, const struct catch_up_facts *facts,
                      uint64_t now_ms)
{
    uint64_t round_ms = now_ms - catch_up->began_ms;
    bool is_far = is_far_behind(facts) || (catch_up->is_late && round_ms > CATCH_UP_FAR_MS);
    if (is_far && round_ms < catch_up->previous_round_ms / 4 * 3) {
        begin_round(catch_up, facts, round_ms, now_ms);
        return;
    }
    catch_up->open_until_ms = is_behind(catch_up, facts) ? now_ms + CATCH_UP_OPEN_MS : 0;
    catch_up->is_holding = catch_up->is_late = false;
}

bool catch_up_update(struct catch_up *catch_up, const struct catch_up_facts *facts, uint64_t now_ms)
{
    note_entry(catch_up, facts, now_ms);
    if (catch_up->needs_index)
        note_index(catch_up, facts, now_ms);
    /* Lower the target if necessary, because after a restore the log can end before the target
     * index. */
    catch_up->target = min_u64(catch_up->target, max_u64(facts->commit, facts->index));
    if (catch_up->is_holding && !catch_up->needs_index && facts->applied >= catch_up->target)
        end_round(catch_up, facts, now_ms);
    if (!catch_up->is_holding && is_behind(catch_up, facts) && now_ms >= catch_up->open_until_ms)
        begin_round(catch_up, facts, UINT64_MAX, now_ms);
    return catch_up->is_holding;
}
