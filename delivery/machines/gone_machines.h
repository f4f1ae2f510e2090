/* gone_machines.h - keeps a rollout from waiting for machines whose heartbeats have stopped, and
 * for silent followers that cannot have deferred their reports. Applies only when `--seen-within`
 * is less than two hours. */
#ifndef DELIVERY_MACHINES_GONE_MACHINES_H
#define DELIVERY_MACHINES_GONE_MACHINES_H

#include "delivery/rollout/consumer_states.h"

/* Moves each machine for which machine_is_gone returns true from `states->consumers` to
 * `states->gone`. A machine is not moved if it may still be running a staged release that was not
 * promoted, or if the information about the machine cannot be read. Call this after
 * consumer_states_open, with the same pattern. If the change being rolled out undoes a publish,
 * `undone_ns` is the log time of that publish; otherwise it is 0. */
void gone_machines_ignore(struct consumer_states *states, struct ca *ca, const char *pattern,
                          uint64_t undone_ns);

#endif
