/* retire_notices.h - on a node that force-new-cluster has continued: tells the members that it has
 * removed, until each has replied or has joined the new history.
 *
 * They are not peers of the core. Each gets a connection of its own to its peer port, on which it
 * can send nothing but its reply. */
#ifndef CONSENSUS_RETIRE_NOTICES_H
#define CONSENSUS_RETIRE_NOTICES_H

#include "consensus/raft/raft.h"
#include "protocol/log/former_members.h"
#include "protocol/net/dialer.h"

struct retire_notice {
    const struct former_member *member;
    const struct raft *raft;
    struct dialer dialer;
    struct channel_queue queue;
    bool has_reply;
};

/* Zeroed is closed. */
struct retire_notices {
    struct loop *loop;
    const struct keys *keys;
    struct former_members members;
    struct retire_notice at[FORMER_MEMBERS_MAX];
};

/* Reads the list from the data directory. The other arguments are borrowed. */
void retire_notices_open(struct retire_notices *notices, struct loop *loop, const struct keys *keys,
                         const struct raft *raft, const char *data);
void retire_notices_close(struct retire_notices *notices);

/* Call it a few times per second, with the status of the core. */
void retire_notices_tick(struct retire_notices *notices, const struct raft_status *status);

/* Returns how many members force-new-cluster has removed on this node, or 0 if the node no longer
 * has the history that began then. */
uint32_t retire_notices_count(const struct retire_notices *notices, const struct raft *raft);

#endif
