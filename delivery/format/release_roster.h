/* release_roster.h - PURE: the machines of a large release, which are stored beside its plan.
 *
 * Each machine that is ready at the end of a call gets a *place*, a number that the release never
 * uses again. A hash of its name selects the *list* that holds its name and place. The plan only
 * gives ranges of places a stage and a role, so it stays small, and the lists change only at the
 * end of a call. A later call keeps the places of the machines that were admitted, and gives the
 * others new ones, so new lists also fit the plan that they are written under.
 *
 * A plan that was decoded is *packed*: it has `ranges`, and no `machines` until all lists are
 * added.
 */
#ifndef DELIVERY_FORMAT_RELEASE_ROSTER_H
#define DELIVERY_FORMAT_RELEASE_ROSTER_H

#include "delivery/format/release_plan.h"

enum {
    RELEASE_INLINE_MAX = 5000, /* known machines, up to which the plan itself names them */
    RELEASE_LIST_NAMES = 100,  /* on average */
};

/* What a machine has found in its list. Zeroed: it has read none. */
struct release_place {
    char id[RELEASE_ID_SIZE];
    uint32_t last_place; /* of the plan for which it was read */
    uint32_t place;      /* 0: the machine is not listed */
};

/* Returns `list_count` for a release that begins with this many known machines. */
uint32_t release_roster_list_count(size_t known);
uint32_t release_roster_list_of(const struct release_plan *plan, const char *name);

/* Appends the JSON of each list to its entry of `lists`, which has `list_count` of them. */
void release_roster_encode_lists(const struct release_plan *plan, struct bytes *lists);

/* Adds the machines of a list to a packed plan. Returns false if it is no list of this release. */
bool release_roster_add_list(struct release_plan *plan, struct span list);

/* Call it after the last list. If a machine is missing, it returns false, and the plan stays packed
 * and has no machines. */
bool release_roster_unpack(struct release_plan *plan);

/* For a single machine and a packed plan. The first returns true if the machine must read its list.
 * The second replaces `place`, unless it returns false because that is no list of this release. The
 * third returns false if the plan does not list the machine; the name of `machine` stays empty. */
bool release_roster_needs_list(const struct release_plan *plan, const struct release_place *place);
bool release_roster_locate(const struct release_plan *plan, struct span list, const char *name,
                           struct release_place *place);
bool release_roster_find(const struct release_plan *plan, const struct release_place *place,
                         struct release_machine *machine);

#endif
