/* retire_notices.h - after force-new-cluster was run on this node, tells each member that the
 * command removed to stop serving the old cluster. The message, RETIRE, is repeated until the
 * member replies or joins the new cluster.
 *
 * The removed members are not peers of the Raft core. This node opens a separate connection to the
 * peer port of each member, and ignores everything on it except the reply. */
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

/* It is safe to close a zeroed struct. */
struct retire_notices {
    struct loop *loop;
    const struct keys *keys;
    struct former_members members;
    struct retire_notice at[FORMER_MEMBERS_MAX];
};

/* Reads the list of removed members from the data directory. The other arguments are borrowed. */
void retire_notices_open(struct retire_notices *notices, struct loop *loop, const struct keys *keys,
                         const struct raft *raft, const char *data);
void retire_notices_close(struct retire_notices *notices);

/* Connects to the removed members and sends RETIRE. Call a few times per second, with the status of
 * the Raft core. */
void retire_notices_tick(struct retire_notices *notices, const struct raft_status *status);

/* Returns the number of members that force-new-cluster removed when it was run on this node.
 * Returns 0 if the node's history id, which identifies the lineage of its log, has changed since
 * that run. */
uint32_t retire_notices_count(const struct retire_notices *notices, const struct raft *raft);

#endif
