/* restore_step.h - restores a backup before the node starts, unless that would start a second
 * history beside a running one. The files are written by storage/offline/restore.h. */
#ifndef SUPERVISOR_RESTORE_STEP_H
#define SUPERVISOR_RESTORE_STEP_H

#include "supervisor/config.h"

/* Fills the locked data directory from `config->restore`, if that is set. Errors are logged.
 * ERR_CONFIG: the directory is not empty, there is no backup, or a configured server may serve
 * another history; or no restore is requested although one is unfinished.
 * ERR_CORRUPT: the backup is corrupt. ERR_IO, ERR_NOSPACE, ERR_SYSTEM. */
MUST_USE enum err restore_step_run(const struct config *config, const char *data);

#endif
