/* node_catchup.h - shows how far a node is while it catches up with the leader. */
#ifndef CMD_CHANGEAGENT_ADMIN_NODE_CATCHUP_H
#define CMD_CHANGEAGENT_ADMIN_NODE_CATCHUP_H

#include "cmd/changeagent/args.h"

/* Shows a progress bar until the node of endpoint `slot` has applied everything, or until the time
 * of --block is over. Returns the exit code: EXIT_REFUSED if the node still lacks something. */
int node_catchup(struct ca *ca, const struct args *args, int slot);

#endif
