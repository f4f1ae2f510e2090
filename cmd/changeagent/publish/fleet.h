/* fleet.h - reads which consumers have a change, and prints the result. */
#ifndef CMD_CHANGEAGENT_PUBLISH_FLEET_H
#define CMD_CHANGEAGENT_PUBLISH_FLEET_H

#include "client/operate.h"
#include "cmd/changeagent/args.h"
#include "cmd/changeagent/consumer_list.h"
#include "common/bytes.h"
#include "common/rollout.h"

#include <stdio.h>

/* Set `change` and the options of `rollout`, and zero the rest. */
struct fleet {
    uint64_t change;
    struct rollout rollout;
    struct consumer_list list;
    struct bytes consumers; /* those that are counted; they borrow from the list */
};

/* Reads all consumers whose names match `pattern`, which may be NULL. Returns an error of
 * ca_consumer_page. */
enum ca_code fleet_open(struct fleet *fleet, struct ca *ca, const char *pattern);

/* Returns true if at least one consumer can receive keys that begin with `prefix`. */
bool fleet_follows(const struct fleet *fleet, const char *prefix);

/* A table has a summary, the consumers that have failed, and those that are behind. JSON has all
 * consumers. */
void fleet_print(const struct fleet *fleet, FILE *file, enum output output);
void fleet_close(struct fleet *fleet);

#endif
