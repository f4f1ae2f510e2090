/* condition_history.h - chooses the history id to send with a conditional write. A history id
 * identifies a log, and changes when the cluster is restored. Clusters below feature level 8 do not
 * accept a history id in a condition, and this project's own programs must work with those clusters
 * too. This header is not part of the library's interface. */
#ifndef CLIENT_CONDITION_HISTORY_H
#define CLIENT_CONDITION_HISTORY_H

#include "client/changeagent.h"

/* Returns the history id of the node that answered the last read, or 0 if it is not known. */
uint64_t condition_history_of_read(const struct ca *ca);

/* Returns `history` if the cluster accepts history ids in conditions, and otherwise 0. While the
 * cluster's feature level is too low, this function rereads the cluster's settings at most every
 * ten seconds, to notice an upgrade. */
uint64_t condition_history_if_supported(struct ca *ca, uint64_t history);

#endif
