/* discovery_link.h - the link between the consensus process and the discovery process of the same
 * node. Consensus reports its state over the link, and adds what discovery is waiting for to the
 * node's status. */
#ifndef CONSENSUS_DISCOVERY_LINK_H
#define CONSENSUS_DISCOVERY_LINK_H

#include "consensus/raft/raft.h"
#include "protocol/net/link.h"
#include "protocol/net/peer_link.h"

/* The owner sets the pointers, which are borrowed. */
struct discovery_link {
    struct link *link;
    const struct raft *raft;
    const struct peer_link *peers;
    const char *self; /* endpoint and public key of this server */

    bool is_connected;
    uint32_t neighbour, hint_count;
    bool was_member;
    bool sent_was_member, sent_unsettled;
    char waits_for[RAFT_TEXT_MAX];
};

/* Replies to a HINTS message, in which discovery lists the servers that it has found. `count` is
 * the number of valid entries in that list. */
MUST_USE enum err discovery_link_reply(struct discovery_link *discovery, uint32_t neighbour,
                                       const struct message_hints *hints, uint32_t count);

void discovery_link_on_down(struct discovery_link *discovery, uint32_t neighbour);

/* Records whether this server has become a member. If the server has no leader, appends what
 * discovery is waiting for to `status->waits_for`. */
void discovery_link_on_status(struct discovery_link *discovery, struct raft_status *status);

/* Resends the reply to HINTS if the reply's `was_member` or `unsettled` field has changed since it
 * was last sent. A server is unsettled while it has no leader, or is disconnected from a member. */
void discovery_link_tick(struct discovery_link *discovery, const struct raft_status *status);

#endif
