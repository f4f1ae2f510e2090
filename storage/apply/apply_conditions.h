/* apply_conditions.h - PURE: checks that the deadline of a put has not passed and that its
 * conditions hold (protocol/log/conditions.h). */
#ifndef STORAGE_APPLY_APPLY_CONDITIONS_H
#define STORAGE_APPLY_APPLY_CONDITIONS_H

#include "storage/apply/apply.h"

/* Checks a put against the state before its entry: first the deadline, then the conditions in
 * order. If the deadline has passed, sets effect->err to ERR_ABORTED. If a condition fails, sets it
 * to ERR_PRECONDITION, with the number of the condition in change_count and the id that was found
 * in first_id. Below SETTINGS_LEVEL_LARGE_PREFIXES, sets it to ERR_LIMIT if the put's prefixes have
 * more than CONDITIONS_PREFIX_KEYS_MAX keys. Returns only the errors of `source`. */
MUST_USE enum err apply_conditions_check(struct apply *apply, const struct entry *entry,
                                         const struct apply_source *source, struct effect *effect);

#endif
