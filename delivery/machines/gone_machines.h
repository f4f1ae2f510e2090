/* gone_machines.h - uses heartbeats to exclude machines that are gone from a rollout, when
 * `--seen-within` is less than two hours. */
#ifndef DELIVERY_MACHINES_GONE_MACHINES_H
#define DELIVERY_MACHINES_GONE_MACHINES_H

#include "delivery/rollout/consumer_states.h"

/* Call it after consumer_states_open, with the same pattern. It moves the machines for which
 * machine_is_gone holds from the counted consumers to `gone`, except those that may run a release
 * that was not promoted. `undone_ns` is the log time of the publish that the change undoes, or 0. A
 * machine stays counted if the information about it cannot be read. */
void gone_machines_ignore(struct consumer_states *states, struct ca *ca, const char *pattern,
                          uint64_t undone_ns);

#endif
