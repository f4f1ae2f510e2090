/* release_drive.h - runs the publisher of a staged release until it has a result.
 *
 * The decisions are in delivery/release/release_rules.h. Functions that return int return EXIT_OK,
 * or the exit code of a result or an error that they have reported. */
#ifndef CMD_CHANGEAGENT_PUBLISH_RELEASE_DRIVE_H
#define CMD_CHANGEAGENT_PUBLISH_RELEASE_DRIVE_H

#include "cmd/changeagent/publish/prefix_command.h"
#include "delivery/release/release.h"

/* Drives `run` on the prefix of an opened plan, prints the result, and then applies --wait-for. To
 * start a release, `target` must hold its changes. */
int release_drive(struct prefix_plan *target, struct release_run *run);

#endif
