/* apply_terms.h - PURE: does a put take effect on its terms: before its deadline, and under its
 * conditions (protocol/log/conditions.h)? */
#ifndef STORAGE_APPLY_APPLY_TERMS_H
#define STORAGE_APPLY_APPLY_TERMS_H

#include "storage/apply/apply.h"

/* Judges a put by the state before its entry: first the deadline, then the conditions in their
 * order. If one does not hold, effect->err says so: ERR_ABORTED, or ERR_PRECONDITION with the
 * number of the condition in change_count and the id found in first_id. Returns errors of the
 * source. */
MUST_USE enum err apply_terms(const struct apply *apply, const struct entry *entry,
                              const struct apply_source *source, struct effect *effect);

#endif
