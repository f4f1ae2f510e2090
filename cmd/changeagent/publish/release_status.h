/* release_status.h - the actions `release status` and `release list`. Both return the exit code. */
#ifndef CMD_CHANGEAGENT_PUBLISH_RELEASE_STATUS_H
#define CMD_CHANGEAGENT_PUBLISH_RELEASE_STATUS_H

#include "cmd/changeagent/publish/prefix_command.h"

int release_status_show(const struct prefix_command *command);
int release_status_list(const struct prefix_command *command);

#endif
