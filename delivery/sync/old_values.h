/* old_values.h - erases the deleted values that an SQLite file keeps in free space and in its WAL.
 *
 * Every connection has secure_delete, which overwrites almost all old values. Only a rewrite
 * removes all of them, but it locks out the readers of the file for as long as it takes. A large
 * file is therefore rewritten only if it may have been written without secure_delete. The row
 * `secure_delete` of the table `about` equals the row `cursor` if that is ruled out.
 *
 * When the local copy (local_copy.h) is closed with nothing left to erase, its cursor is recorded
 * in the file `erased` in the state directory. The next process skips the erasure only if this
 * record matches the copy's cursor. The record is missing after a crash, and does not match if a
 * program that does not erase old values has updated the copy. */
#ifndef DELIVERY_SYNC_OLD_VALUES_H
#define DELIVERY_SYNC_OLD_VALUES_H

#include "delivery/sync/sqlite_file.h"
#include "delivery/sync/state_dir.h"

/* An SQL expression that is true if the file has only been written with secure_delete since it was
 * created or rewritten. */
#define OLD_VALUES_ARE_OVERWRITTEN                              \
    "(SELECT value FROM about WHERE name = 'secure_delete') IS" \
    " (SELECT value FROM about WHERE name = 'cursor')"

/* Returns true if the file is small enough to be rewritten after each private change. */
bool old_values_is_small(const struct sqlite_file *database);

/* The first function truncates the WAL. The second also rewrites the database with VACUUM. No
 * transaction may be open. Both return the errors of sqlite_file.h, after which the database can
 * still be used. */
MUST_USE enum err old_values_empty_wal(const struct sqlite_file *database);
MUST_USE enum err old_values_erase(const struct sqlite_file *database);

/* Writes `cursor` to the file `erased`. Errors are ignored, because a missing record only causes
 * another erasure. */
void old_values_write_record(const struct state_dir *state, const char *cursor);

/* Removes the file `erased`, and returns true if it contained `cursor`. */
bool old_values_take_record(const struct state_dir *state, const char *cursor);

#endif
