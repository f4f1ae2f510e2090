/* apply_conditions.h - PURE: checks that the deadline of a put has not passed and that its
 * conditions hold (protocol/log/conditions.h). */
#ifndef STORAGE_APPLY_APPLY_CONDITIONS_H
#define STORAGE_APPLY_APPLY_CONDITIONS_H

#include "storage/apply/apply.h"

/* Checks a put against the state before its entry: first the deadline, then the conditions in
 * order. The result is stored in effect->err. It is ERR_ABORTED if the deadline has passed, and
 * ERR_PRECONDITION if a condition fails. For a failed condition, effect->change_count is the
 * condition's number, counted from 1, and effect->first_id is the change id that was found. Below
 * SETTINGS_LEVEL_LARGE_PREFIXES, the result is ERR_LIMIT if the prefixes in the conditions contain
 * more than CONDITIONS_PREFIX_KEYS_MAX keys. The function itself returns an error only if reading
 * from `source` fails. */
MUST_USE enum err apply_conditions_check(struct apply *apply, const struct entry *entry,
                                         const struct apply_source *source, struct effect *effect);

#endif
