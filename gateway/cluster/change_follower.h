/* change_follower.h - the thread that follows the log and adds its changes to the ring buffer of
 * change_ring.h.
 *
 * All consumers (event streams and long polls) share this one subscription to the cluster. The
 * thread is idle while there are no consumers. */
#ifndef GATEWAY_CLUSTER_CHANGE_FOLLOWER_H
#define GATEWAY_CLUSTER_CHANGE_FOLLOWER_H

#include "common/worker.h"
#include "gateway/cluster/change_ring.h"
#include "gateway/cluster/cluster_handle.h"

struct change_follower {
    struct worker worker;
    struct ring *ring;
    struct cluster_handle handle;
    struct cursor start; /* the log position at which the latest subscription began */
    bool stops;          /* atomic */
};

MUST_USE enum err change_follower_open(struct change_follower *follower, struct ring *ring,
                                       const struct cluster_access *access);
void change_follower_close(struct change_follower *follower);

#endif
