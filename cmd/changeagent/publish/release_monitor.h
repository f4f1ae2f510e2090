/* release_monitor.h - drives a staged release, and prints its progress and its result. */
#ifndef CMD_CHANGEAGENT_PUBLISH_RELEASE_MONITOR_H
#define CMD_CHANGEAGENT_PUBLISH_RELEASE_MONITOR_H

#include "cmd/changeagent/publish/prefix_command.h"
#include "delivery/release/release.h"

/* Runs the release with release_drive. If the release is promoted, waits for the consumers that
 * --wait-for selects. `command` must be open. Returns the exit code. If there is nothing to write
 * (`run->is_empty`) and no release remains open, sets `*is_needless` and prints no result. */
int release_monitor_run(struct prefix_command *command, struct release_run *run, bool *is_needless);

#endif
