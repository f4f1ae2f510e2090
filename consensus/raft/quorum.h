/* quorum.h - what a majority has agreed on. Pure arithmetic. */
#ifndef CONSENSUS_RAFT_QUORUM_H
#define CONSENSUS_RAFT_QUORUM_H

#include "protocol/log/members.h"

#include <stdbool.h>
#include <stdint.h>

/* The size of a majority; at least 1. */
uint32_t quorum_size(uint32_t voters);

/* The highest value that a majority has reached; 0: there are no voters. Reorders `values`. */
uint64_t quorum_value(uint64_t *values, uint32_t voters);

/* The highest value that a majority of the voters has reached; in a joint configuration, also a
 * majority of the next voters (Raft section 6). `values` has one for each position in `members`;
 * those of nodes without a vote are ignored. */
uint64_t quorum_agreed(const struct members *members, const uint64_t values[MEMBERS_MAX]);

/* True if such a majority has said yes. `yes` has a bit for each position. */
bool quorum_agrees(const struct members *members, uint32_t yes);

#endif
