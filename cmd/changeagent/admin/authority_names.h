/* authority_names.h - reads and signs the input file of `authority sign --file`, which has a name
 * and a public key on each line. */
#ifndef CMD_CHANGEAGENT_ADMIN_AUTHORITY_NAMES_H
#define CMD_CHANGEAGENT_ADMIN_AUTHORITY_NAMES_H

#include "cmd/changeagent/admin/authority_sign.h"

/* Reads the file. Returns false after reporting a usage error. */
bool authority_names_read(const struct args *args, struct bytes *lines);

/* Signs a certificate for each line, and returns an exit code. */
int authority_names_sign(const struct signing *signing, enum certificate_role role,
                         struct span lines);

#endif
