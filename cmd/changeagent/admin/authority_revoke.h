/* authority_revoke.h - sends the revocations of an authority to a cluster. */
#ifndef CMD_CHANGEAGENT_ADMIN_AUTHORITY_REVOKE_H
#define CMD_CHANGEAGENT_ADMIN_AUTHORITY_REVOKE_H

#include "cmd/changeagent/args.h"

/* Opens a client handle as args_open does. Authenticates with operator.cred from the authority's
 * directory, unless the user gave other credentials. */
bool authority_connect(const struct args *args, const struct ca_options *base, struct ca **ca);

/* Runs `authority resend` if `resends` is true, and otherwise `authority revoke`. Returns the exit
 * code. */
int authority_revoke(const struct args *args, bool resends);

#endif
