/* srv_targets.h - resolves srv://NAME for commands that address individual nodes, such as status
 * and doctor.
 *
 * Other commands leave the lookup to the library, which repeats it for as long as they run. */
#ifndef CMD_CHANGEAGENT_SRV_TARGETS_H
#define CMD_CHANGEAGENT_SRV_TARGETS_H

#include "cmd/changeagent/args.h"

/* If the command addresses individual nodes, replaces srv://NAME in the endpoints with the servers
 * that DNS lists. With --block, a failed lookup is repeated for that long. Returns EXIT_OK, or an
 * exit code after reporting an error on stderr. */
int srv_targets_expand(struct args *args);

#endif
