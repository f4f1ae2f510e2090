/* authority_serve.h - the `authority serve` command, which answers the certificate requests that
 * machines send with `changeagent enroll`. */
#ifndef CMD_CHANGEAGENT_ADMIN_AUTHORITY_SERVE_H
#define CMD_CHANGEAGENT_ADMIN_AUTHORITY_SERVE_H

#include "cmd/changeagent/args.h"

/* Runs until a stop signal arrives, and returns the exit code. Once it has started, it retries
 * after every failure. */
int authority_serve(const struct args *args);

#endif
