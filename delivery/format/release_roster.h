/* release_roster.h - PURE: the roster of a release to many machines. The roster holds the machines'
 * names, and is stored outside the release's plan, in several keys called *lists*.
 *
 * In a roll call, the publisher asks which machines are ready. At the end of the roll call, each
 * ready machine gets a *place*: a position in the roster, which the release never reuses. A hash of
 * the machine's name selects the list that stores the name and the place. The plan stays small,
 * because it only assigns a stage and a role to ranges of places.
 *
 * The lists change only at the end of a roll call. If the roll call is repeated, admitted machines
 * keep their places and the other machines get new places. The new lists are therefore also
 * consistent with the previous plan, which is still stored while the lists are being written.
 *
 * A decoded plan is *packed*: it has `ranges`, but no `machines` until all lists are added. */
#ifndef DELIVERY_FORMAT_RELEASE_ROSTER_H
#define DELIVERY_FORMAT_RELEASE_ROSTER_H

#include "delivery/format/release_plan.h"

enum {
    /* With at most this many known machines, the plan itself lists their names. */
    RELEASE_INLINE_MAX = 5000,
    RELEASE_LIST_NAMES = 100, /* average number of names per list */
};

/* A machine's own place, as read from its list. Zeroed if the machine has not read a list. */
struct release_place {
    char id[RELEASE_ID_SIZE];
    uint32_t last_place; /* the plan's `last_place` when the list was read */
    uint32_t place;      /* 0 if the machine is not in the list */
};

/* Returns the number of lists, or 0 if the names fit in the plan itself. `known` is the number of
 * machines that are known when the release begins. */
uint32_t release_roster_list_count(size_t known);
uint32_t release_roster_list_of(const struct release_plan *plan, const char *name);

/* Appends the JSON of list i to lists[i]. `lists` has `plan->list_count` entries. */
void release_roster_encode_lists(const struct release_plan *plan, struct bytes *lists);

/* Adds the machines of a list to a packed plan. Returns false if `list` is not a list of this
 * release. */
bool release_roster_add_list(struct release_plan *plan, struct span list);

/* Finishes unpacking the plan after the last list was added. Returns false if a machine is missing;
 * the plan then stays packed and has no machines. */
bool release_roster_unpack(struct release_plan *plan);

/* These functions let a single machine find itself in a packed plan.
 *
 * release_roster_needs_list returns true if the machine must read its list. release_roster_locate
 * sets `place` from that list, or returns false if `list` is not a list of this release.
 * release_roster_find fills in `machine`, except for its name, or returns false if the plan does
 * not include the machine. */
bool release_roster_needs_list(const struct release_plan *plan, const struct release_place *place);
bool release_roster_locate(const struct release_plan *plan, struct span list, const char *name,
                           struct release_place *place);
bool release_roster_find(const struct release_plan *plan, const struct release_place *place,
                         struct release_machine *machine);

#endif
