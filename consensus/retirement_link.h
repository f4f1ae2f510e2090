/* retirement_link.h - handles the peer messages that retire a node (retirement.h), and stores the
 * result on disk.
 *
 * A retired node exchanges no Raft messages, so the Raft core sees a network partition. Once a
 * majority of the old cluster is retired, that cluster cannot commit writes, even through nodes
 * that never received RETIRE. The state is stored in the file identity/retired. Writing this file
 * is the only time that a voter's consensus process waits for the disk. */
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
    struct retirement_record saved; /* the record that is currently stored on disk */
    uint64_t claimed_ms[RAFT_PEERS_MAX];
};

/* Loads the state from identity/retired. All arguments are borrowed. */
void retirement_link_open(struct retirement_link *link, const struct raft *raft,
                          struct peer_link *peers, const char *data);

static inline bool retirement_link_is_retired(const struct retirement_link *link)
{
    return link->state.record.successor != 0;
}

/* Returns true if this node is retired, and must therefore neither send nor handle this Raft
 * message. */
bool retirement_link_blocks(const struct retirement_link *link, const struct message *message);

/* Call for each message from a peer. Handles CLAIM and RETIRE, and returns true for RETIRE. */
bool retirement_link_on_message(struct retirement_link *link, uint32_t slot,
                                const struct message *message);

/* Call whenever a status is read from the Raft core. If the node is retired, changes `status` to
 * show the role "retired" and no leader. */
void retirement_link_on_status(struct retirement_link *link, struct raft_status *status);

/* Returns a retired node to service. Returns ERR_IO if the file cannot be written; the node then
 * stays retired. */
MUST_USE enum err retirement_link_reinstate(struct retirement_link *link);

#endif
