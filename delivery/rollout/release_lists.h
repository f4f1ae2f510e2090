/* release_lists.h - reads the keys that list the machines of a large release (release_roster.h).
 *
 * Both functions leave the detail of an error in ca_last_error. */
#ifndef DELIVERY_ROLLOUT_RELEASE_LISTS_H
#define DELIVERY_ROLLOUT_RELEASE_LISTS_H

#include "client/changeagent.h"
#include "delivery/format/release_roster.h"

/* Reads the lists and adds their machines to `plan`, if the plan does not have its machines' names
 * yet. `change` is the change that wrote the plan. For a release that has ended, the lists are read
 * as of that change. Missing lists are not an error; the plan is then left without machines. */
enum ca_code release_lists_read(struct ca *ca, const char *prefix, uint64_t change,
                                struct release_plan *plan);

/* Reads the list that would contain the machine `name`, and sets `place` to the machine's position
 * in the roster. Returns CA_NOT_FOUND if the release does not have that list. */
enum ca_code release_lists_locate(struct ca *ca, const char *prefix,
                                  const struct release_plan *plan, const char *name,
                                  struct release_place *place);

#endif
