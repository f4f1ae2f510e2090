/* retirement_link.h - the messages and the file of a node that may be retired (retirement.h).
 *
 * A retired node exchanges no Raft messages, which to the core is a partition. So a site in which a
 * majority is retired cannot write, even through nodes that were never told. The record is the file
 * identity/retired. Writing it is the only time at which a voter's consensus waits for the disk. */
#ifndef CONSENSUS_RETIREMENT_LINK_H
#define CONSENSUS_RETIREMENT_LINK_H

#include "consensus/raft/raft.h"
#include "consensus/retirement.h"
#include "protocol/net/peer_link.h"

struct retirement_link {
    const struct raft *raft;
    struct peer_link *peers;
    const char *data; /* the data directory */
    struct retirement state;
    struct retirement_record saved; /* as in the file */
    uint64_t claimed_ms[RAFT_PEERS_MAX];
};

/* Reads the file. All arguments are borrowed. */
void retirement_link_open(struct retirement_link *link, const struct raft *raft,
                          struct peer_link *peers, const char *data);

static inline bool retirement_link_is_retired(const struct retirement_link *link)
{
    return link->state.record.successor != 0;
}

/* Returns true if a retired node must neither send nor handle this message of the core. */
bool retirement_link_blocks(const struct retirement_link *link, const struct message *message);

/* Call for each message from a peer. Handles CLAIM and RETIRE, and returns true for RETIRE. */
bool retirement_link_on_message(struct retirement_link *link, uint32_t slot,
                                const struct message *message);

/* Call it with each status of the core. For a retired node, it replaces the role and the leader. */
void retirement_link_on_status(struct retirement_link *link, struct raft_status *status);

/* Returns ERR_IO if the file cannot be written; the node then stays retired. */
MUST_USE enum err retirement_link_reinstate(struct retirement_link *link);

#endif
