#include "storage/apply/pending_outcomes.h"

#include <assert.h>

static void grow(struct pending_outcomes *pending)
{
    size_t count = pending_outcomes_count(pending);
    if (pending->first > count) {
        memmove(pending->rows, pending->rows + pending->first, count * sizeof *pending->rows);
    } else {
        pending->capacity = pending->capacity ? pending->capacity * 2 : 1024;
        struct outcome *rows = bytes_zeroed(pending->capacity, sizeof *rows);
        if (count > 0)
            memcpy(rows, pending->rows + pending->first, count * sizeof *rows);
        bytes_free(pending->rows);
        pending->rows = rows;
    }
    pending->first = 0;
    pending->end = count;
}

/* The first row whose index is at least `index`; `end` if there is none. */
static size_t lower_bound(const struct pending_outcomes *pending, uint64_t index)
{
    size_t low = pending->first, high = pending->end;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (pending->rows[middle].index < index)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void pending_outcomes_close(struct pending_outcomes *pending)
{
    bytes_free(pending->rows);
    *pending = (struct pending_outcomes){0};
}

void pending_outcomes_add(struct pending_outcomes *pending, const struct outcome *outcome)
{
    assert(pending_outcomes_count(pending) == 0 ||
           pending->rows[pending->end - 1].index < outcome->index);
    if (pending->end == pending->capacity)
        grow(pending);
    pending->rows[pending->end++] = *outcome;
}

enum err pending_outcomes_add_effects(struct pending_outcomes *pending, struct span effects,
                                      uint64_t index)
{
    struct effect effect;
    while (effect_next(&effects, &effect)) {
        if (!effect_is_outcome(&effect, index))
            continue;
        struct outcome outcome = outcome_from_effect(&effect);
        pending_outcomes_add(pending, &outcome);
    }
    return effects.size == 0 ? ERR_NONE : ERR_CORRUPT;
}

const struct outcome *pending_outcomes_find(const struct pending_outcomes *pending, uint64_t index)
{
    size_t at = lower_bound(pending, index);
    return at < pending->end && pending->rows[at].index == index ? &pending->rows[at] : NULL;
}

void pending_outcomes_drop(struct pending_outcomes *pending, uint64_t index)
{
    pending->first = lower_bound(pending, index + 1);
}

size_t pending_outcomes_count(const struct pending_outcomes *pending)
{
    return pending->end - pending->first;
}

struct effect outcome_to_effect(const struct outcome *outcome)
{
    struct effect effect = {
        .err = outcome->err,
        .change_count = (uint16_t)outcome->change_count,
        .index = outcome->index,
        .first_id = outcome->first_id,
        .last_id = outcome->change_count ? outcome->first_id + outcome->change_count - 1 : 0,
        .ts = outcome->ts,
        .body_hash = outcome->body_hash,
        .scope = outcome->scope,
    };
    memcpy(effect.txid, outcome->txid, sizeof effect.txid);
    return effect;
}

struct outcome outcome_from_effect(const struct effect *effect)
{
    struct outcome outcome = {
        .index = effect->index,
        .first_id = effect->first_id,
        .ts = effect->ts,
        .body_hash = effect->body_hash,
        .scope = effect->scope,
        .change_count = effect->change_count,
        .err = effect->err,
    };
    memcpy(outcome.txid, effect->txid, sizeof outcome.txid);
    return outcome;
}
