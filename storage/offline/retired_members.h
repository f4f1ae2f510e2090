/* retired_members.h - decides which members of the old cluster are retired (told to stop) after the
 * command force-new-cluster has started a new history of the log. */
#ifndef STORAGE_OFFLINE_RETIRED_MEMBERS_H
#define STORAGE_OFFLINE_RETIRED_MEMBERS_H

#include "protocol/log/former_members.h"
#include "storage/offline/new_history.h"

/* Fills `list` with the members that this node must tell to stop once it has the new history. The
 * list includes the members of any histories that this node replaced earlier. Call this function
 * before new_history_write().
 *
 * Returns false if the members of the cluster now being replaced were left out of the list. They
 * are retired only if the command runs on a member's original data directory, so that a recovery
 * drill on a copy does not stop the cluster that the copy came from. */
bool retired_members_list(const struct new_history *new_history, struct former_members *list);

#endif
