/* rollout_causes.h - groups the consumers that have failed, or cannot report, by their causes. */
#ifndef CMD_CHANGEAGENT_PUBLISH_ROLLOUT_CAUSES_H
#define CMD_CHANGEAGENT_PUBLISH_ROLLOUT_CAUSES_H

#include "delivery/rollout/consumer_states.h"

#include <stdio.h>

/* Prints a line for each of the most frequent causes, ending with the most frequent. Causes that
 * differ only in numbers, such as a time or a process id, are grouped together. */
void rollout_causes_print(const struct consumer_states *states, FILE *file);

#endif
