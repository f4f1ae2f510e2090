/* plan_guess.h - a source of keys for a plan (plan.h) that serves a single prefetched key from a
 * struct key_probe, without contacting the cluster.
 *
 * The prefetched value may be out of date. That is safe, because the put's condition on the key
 * then fails. However, a condition cannot detect that an absent key was created and deleted again
 * in the meantime. The `was_private` callback therefore fails unless the probe shows for certain
 * whether the deleted key was private. */
#ifndef GATEWAY_CONSUL_PLAN_GUESS_H
#define GATEWAY_CONSUL_PLAN_GUESS_H

#include "client/key_probes.h"
#include "gateway/consul/plan.h"

/* Returns a source that borrows `probe`. Its callbacks return ERR_UNREACHABLE if the probe does not
 * contain the requested information. */
struct plan_source plan_guess_source(struct key_probe *probe);

#endif
