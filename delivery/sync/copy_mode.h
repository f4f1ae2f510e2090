/* copy_mode.h - the permissions of an SQLite file that other programs read. While the file or its
 * journal may contain a private value, only the owner and the group given with --private-group (the
 * private group) have access. */
#ifndef DELIVERY_SYNC_COPY_MODE_H
#define DELIVERY_SYNC_COPY_MODE_H

#include "delivery/sync/sqlite_file.h"

#include <sys/types.h>

/* Sets the mode of a database that no other program reads. Returns ERR_IO on failure. */
MUST_USE enum err copy_mode_set(struct sqlite_file *database, mode_t mode);

/* Restricts access to the owner and the private group. Call this before a private value is written.
 * Returns ERR_IO on failure. */
MUST_USE enum err copy_mode_restrict(struct sqlite_file *database, mode_t mode);

/* Sets the file's permissions to `mode` if it no longer contains a private value, and otherwise
 * calls copy_mode_restrict. No transaction may be open. Returns the errors of sqlite_file.h. */
MUST_USE enum err copy_mode_update(struct sqlite_file *database, mode_t mode, bool *is_restricted);

#endif
