/* old_values.h - erases the deleted values that an SQLite file keeps in free space and in its WAL.
 *
 * When the local copy (local_copy.h) is closed with nothing left to erase, its cursor is recorded
 * in the file `erased` in the state directory. The next process skips the erasure only if this
 * record matches the copy's cursor. The record is missing after a crash, and does not match if a
 * program that does not erase old values has updated the copy. */
#ifndef DELIVERY_SYNC_OLD_VALUES_H
#define DELIVERY_SYNC_OLD_VALUES_H

#include "delivery/sync/sqlite_file.h"
#include "delivery/sync/state_dir.h"

/* Rewrites the database with VACUUM, and truncates its WAL. No transaction may be open. Returns the
 * errors of sqlite_file.h, after which the database can still be used. */
MUST_USE enum err old_values_erase(struct sqlite_file *database);

/* Writes `cursor` to the file `erased`. Errors are ignored, because a missing record only causes
 * another erasure. */
void old_values_write_record(const struct state_dir *state, const char *cursor);

/* Removes the file `erased`, and returns true if it contained `cursor`. */
bool old_values_take_record(const struct state_dir *state, const char *cursor);

#endif
