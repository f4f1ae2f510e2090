/* release_admission.h - PURE: the order of the machines of a release, and who is admitted next.
 *
 * The order is that of a hash of the release id and the name, so it need not be stored. When to
 * admit is decided in release_rules.h. */
#ifndef DELIVERY_RELEASE_RELEASE_ADMISSION_H
#define DELIVERY_RELEASE_RELEASE_ADMISSION_H

#include "delivery/format/release_plan.h"

/* Gives each waiting machine the stage that will add it if no other one drops out. */
void release_admission_assign(struct release_plan *plan);

/* Assigns the stages, and admits the next round of the current one. */
void release_admission_admit(struct release_plan *plan);

/* Admits one waiting machine to the current stage: the first of the earliest stage that has any.
 * `is_eligible` has an entry for each machine of the plan; NULL allows all. */
void release_admission_admit_one(struct release_plan *plan, const bool *is_eligible);

/* Gives each machine that has none a place (release_roster.h). Those of one stage are consecutive,
 * and in the order of their admission. */
void release_admission_place(struct release_plan *plan);

#endif
