/* backup_series.h - manages a directory of timestamped backups for `node backup --keep`.
 *
 * Entries that are not backups of the same cluster are left alone. See node_backup.h for how a
 * single backup is written. */
#ifndef CMD_CHANGEAGENT_ADMIN_BACKUP_SERIES_H
#define CMD_CHANGEAGENT_ADMIN_BACKUP_SERIES_H

#include "client/operate.h"
#include "cmd/changeagent/args.h"

/* Removes any incomplete backup from the directory, and then writes a new backup there. `slot` is
 * the index of the node's endpoint. If the backup succeeds and `is_current` is true (the node has a
 * leader), removes the oldest backups until args->keep_count remain. Returns the exit code; errors
 * are reported on stderr. */
int backup_series_add(struct ca *ca, const struct args *args, int slot, const char *directory,
                      bool is_current);

#endif
