/* apply_conditions.h - PURE: decides whether a put takes effect on its terms: before its deadline,
 * and under its conditions (protocol/log/conditions.h). */
#ifndef STORAGE_APPLY_APPLY_CONDITIONS_H
#define STORAGE_APPLY_APPLY_CONDITIONS_H

#include "storage/apply/apply.h"

/* Checks a put against the state before its entry: first the deadline, then the conditions in their
 * order. If one does not hold, effect->err is ERR_ABORTED, or ERR_PRECONDITION with the number of
 * the condition in change_count and the id found in first_id, or, below
 * SETTINGS_LEVEL_LARGE_PREFIXES, ERR_LIMIT if its prefixes have more than
 * CONDITIONS_PREFIX_KEYS_MAX keys. Returns the errors of the source. */
MUST_USE enum err apply_conditions_check(struct apply *apply, const struct entry *entry,
                                         const struct apply_source *source, struct effect *effect);

#endif
