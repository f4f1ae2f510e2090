/* rollout_causes.h - summarizes why consumers have failed to apply a change, or why they cannot
 * report their progress. */
#ifndef CMD_CHANGEAGENT_PUBLISH_ROLLOUT_CAUSES_H
#define CMD_CHANGEAGENT_PUBLISH_ROLLOUT_CAUSES_H

#include "delivery/rollout/consumer_states.h"

#include <stdio.h>

/* Prints one line for each of the most frequent causes, in ascending order of frequency. Causes
 * that differ only in numbers, such as a time or a process id, are grouped together. */
void rollout_causes_print(const struct consumer_states *states, FILE *file);

#endif
