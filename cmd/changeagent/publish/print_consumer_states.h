/* print_consumer_states.h - prints which consumers have applied a given change. */
#ifndef CMD_CHANGEAGENT_PUBLISH_PRINT_CONSUMER_STATES_H
#define CMD_CHANGEAGENT_PUBLISH_PRINT_CONSUMER_STATES_H

#include "cmd/changeagent/args.h"
#include "delivery/rollout/consumer_states.h"
#include "delivery/rollout/presence_map.h"

#include <stdio.h>

/* Prints one line with the number of consumers in each state. */
void print_consumer_summary(const struct consumer_states *states, FILE *file);

/* Prints the states of the consumers. Table output begins with a summary and the first few
 * consumers that have failed or are behind. It then shows other problems, such as lost contact, and
 * the most frequent causes of failure. JSON output lists all consumers. */
void print_consumer_states(const struct consumer_states *states,
                           const struct presence_map *presence, FILE *file, enum output output);

#endif
