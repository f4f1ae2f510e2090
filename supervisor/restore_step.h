/* restore_step.h - restores a backup before the node starts. The restore is rejected if other
 * servers are still serving a different history of the log than the backup's, because restoring
 * would then split the cluster. The files are written by storage/offline/restore.h. */
#ifndef SUPERVISOR_RESTORE_STEP_H
#define SUPERVISOR_RESTORE_STEP_H

#include "supervisor/config.h"

/* Fills the locked data directory from `config->restore`, if that is set. Errors are logged.
 * Returns ERR_CONFIG if the directory is not empty, there is no backup, a configured server may be
 * serving another history, or an earlier restore is unfinished and `config->restore` is not set.
 * Returns ERR_CORRUPT if the backup is corrupt. Can also return ERR_IO, ERR_NOSPACE or
 * ERR_SYSTEM. */
MUST_USE enum err restore_step_run(const struct config *config, const char *data);

#endif
