/* authority_rights.h - turns the flags of `authority sign` into the permissions of a client. */
#ifndef CMD_CHANGEAGENT_ADMIN_AUTHORITY_RIGHTS_H
#define CMD_CHANGEAGENT_ADMIN_AUTHORITY_RIGHTS_H

#include "cmd/changeagent/args.h"
#include "protocol/log/certificate.h"

bool authority_rights_has_key_flags(const struct args *args);

/* Applies the permissions, rates and limits from the flags to `certificate`, and warns about each
 * permission that the client loses as a result. The certificate borrows from `args`. Returns false
 * after reporting a usage error. */
bool authority_rights_set(const struct args *args, bool revoked, struct certificate *certificate);

/* Warns about values of --read-keys and --write-keys that look like mistakes, such as a prefix that
 * contains a comma or does not end in a slash. */
void authority_rights_warn(const struct args *args);

#endif
