/* old_values.h - erases the deleted values that an SQLite file keeps in free space and in its WAL.
 *
 * While a copy that needs no erasure is closed, STATE/erased has its cursor. After a crash, or
 * after a program that does not erase has changed the copy, that record is missing or different. */
#ifndef DELIVERY_SYNC_OLD_VALUES_H
#define DELIVERY_SYNC_OLD_VALUES_H

#include "delivery/sync/sqlite_file.h"
#include "delivery/sync/state_dir.h"

/* Rewrites the file. No transaction may be open. Returns the errors of sqlite_file.h, after which
 * the database can still be used. */
MUST_USE enum err old_values_erase(struct sqlite_file *database);

/* Errors are ignored, because a missing record only causes another erasure. */
void old_values_write_record(const struct state_dir *state, const char *cursor);

/* Removes the record, and returns true if it had this cursor. */
bool old_values_take_record(const struct state_dir *state, const char *cursor);

#endif
