/* history_check.h - asks the configured members for their history ids before a restore, to detect a
 * running cluster that conflicts with the restore. A history id identifies a lineage of the log;
 * each restore starts a new lineage. */
#ifndef CONSENSUS_HISTORY_CHECK_H
#define CONSENSUS_HISTORY_CHECK_H

#include "consensus/setup.h"
#include "protocol/net/peer_link.h"

struct history_check {
    struct setup_head *head;
    struct peer_link *link;
    uint32_t waiting; /* bit N is set while the member in slot N of `link` has not replied */
    uint64_t end_ms;
};

/* Starts the check, which later stops the event loop with EXIT_DONE, or with EXIT_CONFIG if there
 * is a conflict (common/restore_conflict.h). The function may open `link`; the caller must close
 * the link. Returns the errors of peer_link_open and peer_link_set. */
MUST_USE enum err history_check_open(struct history_check *check, struct setup_head *head,
                                     const struct keys *keys, struct peer_link *link);

#endif
