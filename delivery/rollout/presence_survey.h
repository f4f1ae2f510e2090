/* presence_survey.h - asks every member of a cluster which named watchers it has heard from. */
#ifndef DELIVERY_ROLLOUT_PRESENCE_SURVEY_H
#define DELIVERY_ROLLOUT_PRESENCE_SURVEY_H

#include "delivery/rollout/presence_map.h"

enum { PRESENCE_HANDLES_MAX = 64 };

/* Additional client handles, whose endpoints may reach members that the main handle cannot. */
struct presence_handles {
    struct ca *const *at;
    uint32_t count;
};

/* Fills an empty `presence` for the names that match `pattern`. `pattern` and `others` may be NULL.
 * The survey needs no leader, and cannot fail: a member that cannot be asked is recorded in
 * `presence->gaps`. The survey waits up to two seconds in total for members that do not accept a
 * connection. */
void presence_survey(struct presence_map *presence, struct ca *ca,
                     const struct presence_handles *others, const char *pattern);

#endif
