/* release_stages.h - PURE: ends the call, the rounds and the stages of a release, by the answers of
 * its machines.
 *
 * Whether a publisher may drive the release at all is decided in release_rules.h. */
#ifndef DELIVERY_RELEASE_RELEASE_STAGES_H
#define DELIVERY_RELEASE_RELEASE_STAGES_H

#include "delivery/release/release_rules.h"

/* The reports must be those to the run's last plan. `action` must be empty, and stays so if the
 * publisher has to wait. */
void release_stages_judge(struct release_run *run, const struct release_facts *facts,
                          struct release_action *action);

#endif
