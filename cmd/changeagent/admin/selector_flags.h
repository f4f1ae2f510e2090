/* selector_flags.h - the flag --prefix of rules and validators. */
#ifndef CMD_CHANGEAGENT_ADMIN_SELECTOR_FLAGS_H
#define CMD_CHANGEAGENT_ADMIN_SELECTOR_FLAGS_H

#include "cmd/changeagent/args.h"

/* Returns false after it has reported an invalid --prefix. */
bool selector_flags_check_prefix(const struct args *args);

/* Reports the failure of a request with a prefix, and returns the exit code. A server of an earlier
 * release rejects such a request as malformed, so this adds a hint to upgrade. */
int selector_flags_fail(struct ca *ca);

#endif
