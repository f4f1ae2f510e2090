/* rollout_conditions.h - shows what else is wrong with the machines of a rollout, such as silence
 * or edited files. None of this changes the result of the rollout. */
#ifndef CMD_CHANGEAGENT_PUBLISH_ROLLOUT_CONDITIONS_H
#define CMD_CHANGEAGENT_PUBLISH_ROLLOUT_CONDITIONS_H

#include "delivery/machines/machine_list.h"

#include <stdio.h>

/* Returns the state of a machine if it adds information to the machine's rollout state. Returns
 * MACHINE_OK otherwise, and for consumers that are not machines. */
enum machine_state rollout_conditions_of(const struct consumer_states *states,
                                         const struct presence_map *presence,
                                         const struct ca_consumer_info *info);

/* Prints a line for each problem state that rollout_conditions_of returns, naming the first machine
 * in that state. */
void rollout_conditions_print(const struct consumer_states *states,
                              const struct presence_map *presence, FILE *file);

#endif
