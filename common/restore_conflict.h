/* restore_conflict.h - checks whether a running server conflicts with a restore.
 *
 * A server with the history of the backup belongs to the cluster that the restore replaces. Any
 * other history may have come from this backup, directly or through later restores. */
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

/* For a server whose history is unknown: returns true, and logs why, if it accepts a connection. */
bool restore_conflict_with_unknown(const char *server);

#endif
