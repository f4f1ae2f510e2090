/* authority_serve.h - the signer, which answers the certificate requests that
 * machines send with `changeagent enroll`. */
#ifndef AUTHORITY_AUTHORITY_SERVE_H
#define AUTHORITY_AUTHORITY_SERVE_H

#include "authority/authority_group.h"
#include "client/changeagent.h"

/* Runs until a stop signal arrives (stop_signal.h). Once it has started, it retries after every
 * failure. */
MUST_USE enum err authority_serve(struct authority_group *group, struct ca *ca);

#endif
