/* election.h - terms and votes.
 *
 * Raft sections 5.2 and 5.4. Pre-vote (thesis section 9.6), followers that keep a leader they hear
 * (4.2.3) and leaders that step down without a quorum (6.2) belong together: none of them is safe
 * to leave out alone (I12). What a leader does is in leader.h. */
#ifndef CONSENSUS_RAFT_ELECTION_H
#define CONSENSUS_RAFT_ELECTION_H

#include "consensus/raft/core.h"

/* Asks the voters whether they would vote for this node. No term changes. */
void election_pre_vote(struct raft *raft);

/* Campaigns at once, without a pre-vote: the leader has requested it (transfer.h). */
void election_campaign(struct raft *raft);

raft_rule election_on_tick;      /* follower, pre-candidate, candidate */
raft_rule election_on_vote;      /* VOTE */
raft_rule election_on_voted;     /* VOTED */
raft_rule election_on_link_down; /* the link to the leader broke: the election comes sooner */

/* Sends the votes that waited for the ballot, and the vote requests of this candidate. */
void election_on_ballot_durable(struct raft *raft);

#endif
