/* restore_conflict.h - whether a running server stands in the way of a restore.
 *
 * A server with the history of the backup belongs to the cluster that the restore replaces. Any
 * other history may have come from this backup, directly or through later restores. */
#ifndef COMMON_RESTORE_CONFLICT_H
#define COMMON_RESTORE_CONFLICT_H

#include <stdbool.h>
#include <stdint.h>

/* How long a server has to tell its history, and how long to accept a connection. */
enum { RESTORE_CONFLICT_REPLY_MS = 6000, RESTORE_CONFLICT_CONNECT_MS = 1500 };

/* Returns true, and logs why, if the history of a server is neither 0 (it has none) nor that of the
 * backup, which is given as 16 hex digits. */
bool restore_conflict_with_history(const char *server, uint64_t history,
                                   const char *backup_history);

/* For a server whose history is unknown: returns true, and logs why, if it accepts a connection. */
bool restore_conflict_with_unknown(const char *server);

#endif
