/* srv_targets.h - resolves srv://NAME for commands that address individual nodes, such as status
 * and doctor.
 *
 * For other commands, the client library resolves the name, and repeats the lookup while the
 * command runs. */
#ifndef CMD_CHANGEAGENT_SRV_TARGETS_H
#define CMD_CHANGEAGENT_SRV_TARGETS_H

#include "cmd/changeagent/args.h"

/* If the command addresses individual nodes, replaces srv://NAME in the endpoints with the servers
 * that DNS lists. A failed lookup is retried for the duration given by --block, if any. Returns
 * EXIT_OK, or an exit code after reporting an error on stderr. */
int srv_targets_expand(struct args *args);

#endif
