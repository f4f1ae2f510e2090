/* release_stages.h - PURE: decides from the machines' answers when a release advances: when enough
 * machines are ready, and when a stage, or one round of machines within a stage, has passed or
 * failed.
 *
 * Whether a publisher may drive the release at all is decided in release_rules.h. */
#ifndef DELIVERY_RELEASE_RELEASE_STAGES_H
#define DELIVERY_RELEASE_RELEASE_STAGES_H

#include "delivery/release/release_rules.h"

/* Sets `action` to the next step. The reports must be answers to the last plan that the run wrote.
 * `action` must be empty, and stays empty if the publisher has to wait. */
void release_stages_judge(struct release_run *run, const struct release_facts *facts,
                          struct release_action *action);

#endif
