/* retired_members.h - decides which members of the old cluster are retired (told to stop) after the
 * command force-new-cluster has started a new history of the log. */
#ifndef STORAGE_OFFLINE_RETIRED_MEMBERS_H
#define STORAGE_OFFLINE_RETIRED_MEMBERS_H

#include "protocol/log/former_members.h"
#include "storage/offline/new_history.h"

/* Lists the members that the node must notify once it has the new history, including the members of
 * earlier histories that it has replaced. Call it before new_history_write.
 *
 * Returns false if the current members are not in the list. They are retired only if the command
 * runs on a member's original data directory, so that a recovery drill on a copy does not stop the
 * cluster that the copy came from. */
bool retired_members_list(const struct new_history *new_history, struct former_members *list);

#endif
