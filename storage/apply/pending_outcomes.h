/* pending_outcomes.h - PURE: outcomes that are applied and not yet written to state.db, in log
 * order.
 *
 * The apply thread finds the newest outcomes here and the others in state.db. It never runs far
 * ahead of the state thread, which bounds their number. */
#ifndef STORAGE_APPLY_PENDING_OUTCOMES_H
#define STORAGE_APPLY_PENDING_OUTCOMES_H

#include "common/bytes.h"
#include "common/err.h"
#include "protocol/log/effect.h"

/* What became of one request of a client. */
struct outcome {
    uint64_t index, first_id, ts, body_hash, scope;
    uint32_t change_count; /* 0 with an error */
    enum err err;          /* ERR_NONE: it took effect; ERR_REJECTED: of an ENTRY_REJECTION */
    uint8_t txid[16];
};

struct pending_outcomes {
    struct outcome *rows;
    size_t first, end, capacity;
};

void pending_outcomes_close(struct pending_outcomes *pending);

/* Adds the newest outcome; its index is above all others. */
void pending_outcomes_add(struct pending_outcomes *pending, const struct outcome *outcome);

/* True if this effect of the entry at `index` is an outcome to be kept: neither a repeated one nor
 * the refusal of a txid that was used before or has expired. */
static inline bool effect_is_outcome(const struct effect *effect, uint64_t index)
{
    return effect->index == index && effect->err != ERR_TXID_REUSED &&
           effect->err != ERR_OUTCOME_EXPIRED && effect->err != EFFECT_STALE;
}

/* Adds the outcomes among the effects of the entry at `index`. ERR_CORRUPT: the effects are
 * damaged. */
MUST_USE enum err pending_outcomes_add_effects(struct pending_outcomes *pending,
                                               struct span effects, uint64_t index);

/* Lends the outcome of the entry at `index` until the next change; NULL: it is not here. */
const struct outcome *pending_outcomes_find(const struct pending_outcomes *pending, uint64_t index);

/* Removes all up to `index`: they are in state.db now. */
void pending_outcomes_drop(struct pending_outcomes *pending, uint64_t index);

size_t pending_outcomes_count(const struct pending_outcomes *pending);

/* Converts an outcome to an effect without changes and body, and back. */
struct effect outcome_to_effect(const struct outcome *outcome);
struct outcome outcome_from_effect(const struct effect *effect);

#endif
