/* authority_rights.h - turns the flags of `authority sign` into the permissions of a client. */
#ifndef CMD_CHANGEAGENT_ADMIN_AUTHORITY_RIGHTS_H
#define CMD_CHANGEAGENT_ADMIN_AUTHORITY_RIGHTS_H

#include "cmd/changeagent/args.h"
#include "protocol/log/certificate.h"

bool authority_rights_has_key_flags(const struct args *args);

/* Changes the permissions, rates and limits that the flags name, and warns about permissions that
 * are lost. The certificate borrows from `args`. Returns false after reporting a usage error. */
bool authority_rights_set(const struct args *args, bool revoked, struct certificate *certificate);

/* Warns about prefixes that probably cover other keys than intended. */
void authority_rights_warn(const struct args *args);

#endif
