/* gone_machines.h - uses heartbeats to exclude machines that are gone from a rollout, when
 * `--seen-within` is less than two hours. */
#ifndef DELIVERY_MACHINES_GONE_MACHINES_H
#define DELIVERY_MACHINES_GONE_MACHINES_H

#include "delivery/rollout/consumer_states.h"

/* Moves each machine for which machine_is_gone returns true from the counted consumers to
 * `states->gone`. A machine stays counted if it may still be running an unpromoted release, or if
 * the information about it cannot be read. Call this after consumer_states_open, with the same
 * pattern. If the change being rolled out undoes a publish, `undone_ns` is the log time of that
 * publish; otherwise it is 0. */
void gone_machines_ignore(struct consumer_states *states, struct ca *ca, const char *pattern,
                          uint64_t undone_ns);

#endif
