/* rollout_conditions.h - shows what else is wrong with the machines of a rollout, such as silence
 * or edited files. None of this changes the result of the rollout. */
#ifndef CMD_CHANGEAGENT_PUBLISH_ROLLOUT_CONDITIONS_H
#define CMD_CHANGEAGENT_PUBLISH_ROLLOUT_CONDITIONS_H

#include "delivery/machines/machine_list.h"

#include <stdio.h>

/* Returns the state of a machine if its state in the rollout does not already tell it. Otherwise,
 * and for other consumers, it returns MACHINE_OK. */
enum machine_state rollout_conditions_of(const struct consumer_states *states,
                                         const struct presence_map *presence,
                                         const struct ca_consumer_info *info);

/* Prints a line for each such state, with the first machine that has it. */
void rollout_conditions_print(const struct consumer_states *states,
                              const struct presence_map *presence, FILE *file);

#endif
