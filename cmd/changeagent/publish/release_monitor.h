/* release_monitor.h - drives a staged release, and prints its progress and its result. */
#ifndef CMD_CHANGEAGENT_PUBLISH_RELEASE_MONITOR_H
#define CMD_CHANGEAGENT_PUBLISH_RELEASE_MONITOR_H

#include "cmd/changeagent/publish/prefix_command.h"
#include "delivery/release/release.h"

/* Calls release_drive for an opened command, and then applies --wait-for. Returns the exit code. If
 * `run->is_empty` is true and no release remains open, it sets `*is_needless`, and prints no
 * result. */
int release_monitor_run(struct prefix_command *command, struct release_run *run, bool *is_needless);

#endif
