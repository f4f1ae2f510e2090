/* print_release.h - prints the result and the status of a staged release. */
#ifndef CMD_CHANGEAGENT_PUBLISH_PRINT_RELEASE_H
#define CMD_CHANGEAGENT_PUBLISH_PRINT_RELEASE_H

#include "cmd/changeagent/publish/prefix_command.h"
#include "delivery/release/release.h"

/* Prints how the release of `plan` has ended, and returns the exit code. After a promotion,
 * the target is at its last change. With RELEASE_IS_OTHER, `plan` is the other release. */
int print_release_result(const struct prefix_command *command, enum release_outcome outcome,
                         const struct release_plan *plan);

void print_release_status(const struct release *release, enum output output);

#endif
