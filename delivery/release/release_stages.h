/* release_stages.h - PURE: decides from the machines' answers whether a staged release can advance.
 * It determines whether enough machines are ready, and whether a stage has passed or failed. A
 * stage may admit its machines in several rounds, and each round is evaluated in turn.
 *
 * Whether a publisher may drive the release at all is decided in release_rules.h. */
#ifndef DELIVERY_RELEASE_RELEASE_STAGES_H
#define DELIVERY_RELEASE_RELEASE_STAGES_H

#include "delivery/release/release_rules.h"

/* Sets `action` to the next step. The reports must be answers to the last plan that this publisher
 * wrote. `action` must be empty, and stays empty if the publisher has to wait. */
void release_stages_judge(struct release_run *run, const struct release_facts *facts,
                          struct release_action *action);

#endif
