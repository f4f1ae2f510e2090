/* effect_changes.h - PURE: iterates over the changes of an effect.
 *
 * Each change comes with its id, time, hash and the previous change of each of its tags, so that
 * the body is decoded once for all who keep something of it. */
#ifndef STORAGE_APPLY_EFFECT_CHANGES_H
#define STORAGE_APPLY_EFFECT_CHANGES_H

#include "protocol/log/change.h"
#include "protocol/log/effect.h"
#include "protocol/log/entry.h"

struct effect_changes {
    uint64_t id, ts;         /* of the present change */
    struct effect_link link; /* lent by the effect */
    struct change change;    /* lent by the effect */
    const struct effect *effect;
    struct span links; /* of the changes that follow */
    struct change_walk walk;
    bool broken;
};

/* `effect` has changes (effect_has_changes), and stays valid during the walk. */
void effect_changes_begin(struct effect_changes *changes, const struct effect *effect);

/* Goes to the next change. False: there is none, or the effect is damaged. */
bool effect_changes_next(struct effect_changes *changes);

/* To be called after the last change. ERR_CORRUPT: ids, links and body differ in number. */
MUST_USE enum err effect_changes_end(const struct effect_changes *changes);

/* Returns true if the entry is a write whose body is valid under some settings and feature level.
 */
bool effect_changes_is_body(const struct entry *entry);

#endif
