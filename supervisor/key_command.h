/* key_command.h - `changeagentd --show-key` prints the public key of a node. `--new-key` first
 * replaces that key with the key in the node's credentials. */
#ifndef SUPERVISOR_KEY_COMMAND_H
#define SUPERVISOR_KEY_COMMAND_H

#include "supervisor/config.h"
#include "supervisor/identity.h"

/* Prints the node id and the public key. Returns the errors of identity_lock and identity_keys.
 * With --new-key, returns ERR_NO_LEADER if the other servers have no leader that could add the node
 * under its new key. The node then keeps its key, and a message on stderr says so. */
MUST_USE enum err key_command_run(const struct config *config, struct identity *identity);

#endif
