/* plan_guess.h - a plan source that knows only one key, from a probe.
 *
 * The value may be out of date, in which case the put conflicts. Whether a deleted key was private
 * is never guessed, because no condition notices that a key was created and deleted again. */
#ifndef GATEWAY_CONSUL_PLAN_GUESS_H
#define GATEWAY_CONSUL_PLAN_GUESS_H

#include "client/key_probes.h"
#include "gateway/consul/plan.h"

/* Borrows the probe. The source returns ERR_UNREACHABLE for anything that the probe cannot tell. */
struct plan_source plan_guess_source(struct key_probe *probe);

#endif
