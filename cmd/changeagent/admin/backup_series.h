/* backup_series.h - a directory of backups that are named after their time: node backup --keep.
 *
 * Entries that are not backups of the same cluster are left alone. One backup is written by
 * node_backup.h. */
#ifndef CMD_CHANGEAGENT_ADMIN_BACKUP_SERIES_H
#define CMD_CHANGEAGENT_ADMIN_BACKUP_SERIES_H

#include "client/operate.h"
#include "cmd/changeagent/args.h"

/* Removes an incomplete backup from the directory, and adds one of the node of endpoint `slot`.
 * Only if that succeeds and the node `is_current`, it removes the oldest until args->keep_count
 * remain. Returns the exit code; errors are reported on stderr. */
int backup_series_add(struct ca *ca, const struct args *args, int slot, const char *directory,
                      bool is_current);

#endif
