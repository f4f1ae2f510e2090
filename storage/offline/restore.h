/* restore.h - `changeagent-storage restore DIR BACKUP`: makes an empty directory that of a node
 * which continues from a backup, as the only voter of a new history.
 *
 * The backup is received like a snapshot of another server (snapshot_receive.h): every byte is
 * checked, and an interrupted restore continues where it was. `identity/restored` contains its
 * progress, so the same command can be given again at any time, also when the node has already
 * run and the backup is gone. With `--once` after BACKUP, a finished restore is an error. */
#ifndef STORAGE_OFFLINE_RESTORE_H
#define STORAGE_OFFLINE_RESTORE_H

/* Returns the exit code, as service_exit_code. */
int restore_main(int argc, char **argv);

#endif
