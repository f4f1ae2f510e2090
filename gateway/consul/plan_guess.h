/* plan_guess.h - a source of keys for a plan (plan.h) that serves a single prefetched key from a
 * struct key_probe, without contacting the cluster.
 *
 * The prefetched value may be out of date. That is safe, because the put's condition on the key
 * then fails. However, the source reports whether a deleted key was private only if the probe shows
 * this for certain, because no condition detects that a key was created and deleted again. */
#ifndef GATEWAY_CONSUL_PLAN_GUESS_H
#define GATEWAY_CONSUL_PLAN_GUESS_H

#include "client/key_probes.h"
#include "gateway/consul/plan.h"

/* Borrows the probe. The source returns ERR_UNREACHABLE for anything that the probe cannot tell. */
struct plan_source plan_guess_source(struct key_probe *probe);

#endif
