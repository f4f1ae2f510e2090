/* log_repair.h - replaces damaged entries of the own log with those of other servers.
 *
 * This is not a part of Raft, and no reply can do harm: storage accepts only entries with the right
 * hashes. One member after the other is asked, for one page at a time. A node gives only committed
 * entries, and only to members. For an entry that it has trimmed, it gives the row of the requested
 * key. */
#ifndef CONSENSUS_LOG_REPAIR_H
#define CONSENSUS_LOG_REPAIR_H

#include "common/service.h"
#include "consensus/raft/raft.h"
#include "protocol/net/link.h"
#include "protocol/net/peer_link.h"

struct log_repair {
    const struct raft *raft;
    struct peer_link *peers;
    struct link *state_thread;
    struct loop *loop;
    uint64_t due_ms;     /* when storage is asked again for damage */
    uint32_t slot;       /* the member that is asked */
    uint64_t wanted;     /* the requested log index; 0: none */
    bool serving;        /* storage is reading a page for another server */
    uint32_t serve_slot; /* that server */
    uint64_t serve_from, serve_ticket, serve_due_ms;
};

/* Adds a timer to `loop`. The caller lends all arguments. */
void log_repair_open(struct log_repair *repair, const struct raft *raft, struct peer_link *peers,
                     struct link *state_thread, struct loop *loop);

/* Handles GIVE and GIVEN. False: the message is another one. */
bool log_repair_on_peer_message(struct log_repair *repair, uint32_t slot,
                                const struct message *message);

/* Handles MEND_AT, and pages that were read for another server. False: the message is another
 * one. */
bool log_repair_on_storage_message(struct log_repair *repair, const struct message *message);

#endif
