/* deleted_keys.h - removes ("forgets") the records of deleted keys after their retention period.
 *
 * A deleted key keeps its row in state.db, so that a watch that resumes after the log was trimmed
 * still learns of the deletion. Once the deletion is trimmed and older than retention.deleted_s,
 * the leader appends a trim entry that raises forgotten_id, the change id up to which deletions are
 * forgotten. After applying that entry, every node ignores the deletion's row. Each node later
 * removes the row independently. */
#ifndef STORAGE_KEYS_DELETED_KEYS_H
#define STORAGE_KEYS_DELETED_KEYS_H

#include "storage/apply/apply.h"
#include "storage/state/key_tables.h"

/* Finds the newest deletion that can be forgotten at the time `now_ts`. *id is 0 if there is none.
 * It is also 0 if the oldest deletion has only just become old enough; this delay lets one trim
 * entry cover many deletions. For the trim of an erasure, `erased_id` is the last change that it
 * removes, and nothing is delayed; otherwise pass 0. Returns ERR_CORRUPT or ERR_IO. */
MUST_USE enum err deleted_keys_find_forgettable(struct key_tables *tables,
                                                const struct apply_mark *at, uint64_t erased_id,
                                                uint64_t now_ts, uint64_t *id);

/* Removes one batch of the rows of keys deleted by changes up to `forgotten_id`, together with the
 * past values kept for these keys (past_values.h). Runs in a transaction of its own. Sets *done if
 * no such row is left. Returns ERR_NOSPACE, ERR_CORRUPT or ERR_IO. */
MUST_USE enum err deleted_keys_remove(struct key_tables *tables, uint64_t forgotten_id, bool *done);

#endif
