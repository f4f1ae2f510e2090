#include "delivery/publish/prefix_steps.h"

#include "common/text.h"

static bool has_items(enum prefix_step_kind kind)
{
    return kind >= PREFIX_STEP_MARK && kind <= PREFIX_STEP_UNMARK;
}

static uint64_t count_items(const struct prefix_steps *steps)
{
    if (!has_items(steps->kind))
        return 0;
    return steps->kind == PREFIX_STEP_CHANGE ? steps->change_count : steps->markers->keys.count - 1;
}

struct prefix_step prefix_steps_next(const struct prefix_steps *steps)
{
    const struct prefix_markers_entry *top = &steps->markers->entries[0];
    enum prefix_step_kind kind = steps->kind;
    uint64_t first = kind == PREFIX_STEP_MARK || kind == PREFIX_STEP_UNMARK ? 1 : 0;
    return (struct prefix_step){
        .kind = kind,
        .marker_id = kind == PREFIX_STEP_CLAIM ? top->id : steps->last_id,
        .has_since = kind != PREFIX_STEP_CLAIM && kind != PREFIX_STEP_WITHDRAW,
        .since = kind == PREFIX_STEP_CHECK ? steps->diff_id : steps->last_id,
        .first = first + steps->written,
        .end = first + count_items(steps),
        .removes_marker = kind == PREFIX_STEP_END || kind == PREFIX_STEP_WITHDRAW,
        .marker = kind == PREFIX_STEP_CLAIM ? top->found : prefix_steps_marker(steps, 0)};
}

struct prefix_marker prefix_steps_marker(const struct prefix_steps *steps, uint32_t number)
{
    struct prefix_marker marker = {
        .has_base = true, .base = prefix_markers_base(steps->markers, number, steps->base)};
    span_to_string(marker.tree, sizeof marker.tree, SPAN_TEXT(steps->tree));
    return marker;
}

void prefix_steps_succeed(struct prefix_steps *steps, uint64_t count, uint64_t last_id)
{
    if (steps->kind == PREFIX_STEP_CLAIM)
        steps->base = last_id - 1;
    if (steps->kind != PREFIX_STEP_CHECK)
        steps->last_id = last_id;
    if (steps->kind >= PREFIX_STEP_END) {
        steps->kind = steps->kind == PREFIX_STEP_END ? PREFIX_STEP_DONE : PREFIX_STEP_FAILED;
        return;
    }
    steps->written += count;
    if (steps->written < count_items(steps))
        return;
    steps->written = 0;
    do
        steps->kind++;
    while (has_items(steps->kind) && count_items(steps) == 0);
}

/* If the publish has so far only written the marker key that reserves the prefix, the next step
 * deletes that key. However, a marker that already had a `base` before this publish is kept,
 * because it shows that an earlier, interrupted publish may have left the prefix incomplete. */
void prefix_steps_fail(struct prefix_steps *steps)
{
    bool is_claimed = steps->kind == PREFIX_STEP_CHECK || steps->kind == PREFIX_STEP_BEGIN;
    if (is_claimed && !steps->markers->entries[0].found.has_base)
        steps->kind = PREFIX_STEP_WITHDRAW;
    else if (is_claimed || steps->kind == PREFIX_STEP_CLAIM || steps->kind == PREFIX_STEP_WITHDRAW)
        steps->kind = PREFIX_STEP_FAILED;
    else
        steps->kind = PREFIX_STEP_STOPPED;
}

void prefix_steps_undo(struct prefix_steps *steps)
{
    steps->kind = steps->markers->keys.count > 1 ? PREFIX_STEP_UNMARK : PREFIX_STEP_END;
    steps->written = 0;
}
