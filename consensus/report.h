/* report.h - the status of the core as messages. Pure. */
#ifndef CONSENSUS_REPORT_H
#define CONSENSUS_REPORT_H

#include "consensus/raft/raft.h"
#include "protocol/net/peer_link.h"

enum { REPORT_CLUSTER_SIZE = 2 * CLUSTER_ID_SIZE + 1 };

/* Gives LEADER_IS, which borrows from `status` and `cluster`. */
void report_leader(const struct raft_status *status, char cluster[REPORT_CLUSTER_SIZE],
                   struct message *out);

/* True if those who follow the leader must be told. */
bool report_differs(const struct raft_status *a, const struct raft_status *b);

/* Appends a msgpack map of all counters. */
/* `more`: a map of counters from another process, or empty. */
void report_counters(const struct raft *raft, const struct peer_link *peers, uint32_t former_count,
                     struct span more, struct bytes *out);

#endif
