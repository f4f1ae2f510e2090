/* restore_conflict.h - checks whether a running server conflicts with a restore.
 *
 * Each restore starts a new history, which is a lineage of the log with its own id. A server with
 * the same history id as the backup is not a conflict, because it belongs to the cluster that the
 * restore replaces. Any other id is a conflict, because that history may already have been restored
 * from this backup, directly or through later restores. */
#ifndef COMMON_RESTORE_CONFLICT_H
#define COMMON_RESTORE_CONFLICT_H

#include <stdbool.h>
#include <stdint.h>

/* Timeouts for a server to report its history id, and to accept a connection. */
enum { RESTORE_CONFLICT_REPLY_MS = 6000, RESTORE_CONFLICT_CONNECT_MS = 1500 };

/* Returns true, and logs the conflict, if the server's `history` is neither 0 (no history yet) nor
 * equal to `backup_history`, which is given as 16 hex digits. */
bool restore_conflict_with_history(const char *server, uint64_t history,
                                   const char *backup_history);

/* Checks a server whose history id is unknown. Returns true, and logs the conflict, if the server
 * accepts a connection. */
bool restore_conflict_with_unknown(const char *server);

#endif
