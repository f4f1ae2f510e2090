/* backup_list.h - finds the backups in a directory of backups. It does not check them. */
#ifndef CMD_CHANGEAGENT_BACKUP_LIST_H
#define CMD_CHANGEAGENT_BACKUP_LIST_H

#include <stddef.h>

struct backup_list {
    char **paths; /* sorted by name */
    size_t count;
};

/* Lists the subdirectories that contain MANIFEST or state.db, so that a backup without its manifest
 * is found too. Hidden directories are skipped, because they may still be being written. The list
 * is empty if `path` cannot be read, or is itself a backup or the data directory of a node. */
void backup_list_open(struct backup_list *list, const char *path);
void backup_list_close(struct backup_list *list);

#endif
