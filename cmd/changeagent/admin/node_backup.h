/* node_backup.h - writes a snapshot of one node as a directory of files. */
#ifndef CMD_CHANGEAGENT_ADMIN_NODE_BACKUP_H
#define CMD_CHANGEAGENT_ADMIN_NODE_BACKUP_H

#include "cmd/changeagent/args.h"
#include "client/operate.h"

/* Backs up the node of endpoint `slot`, or the next one that works, into a directory that must not
 * exist. Unless `draft` is NULL, the directory has that path until it is complete. Returns the exit
 * code; errors are reported on stderr. */
int node_backup(struct ca *ca, const struct args *args, int slot, const char *directory,
                const char *draft);

/* Reports on stderr why mkdir has just failed, according to errno. Returns false. */
bool node_backup_mkdir_failed(const char *directory);

#endif
