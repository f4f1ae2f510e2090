/* retirement.h - PURE: decides whether this node is retired, which means that another member has
 * continued the cluster without it by running force-new-cluster.
 *
 * That command starts a new history (a lineage of the log with its own id), called the successor.
 * The member then sends a notice, the RETIRE message, to the nodes that it removed. Separately,
 * every running member regularly sends a claim, the CLAIM message, which names its current history.
 *
 * A block-level copy of a member, such as a clone of its virtual machine, has that member's key
 * pair. If force-new-cluster is run on such a copy while the original member keeps running, no node
 * is retired. retirement_link.h handles the messages and stores the state on disk. */
#ifndef CONSENSUS_RETIREMENT_H
#define CONSENSUS_RETIREMENT_H

#include <stdbool.h>
#include <stdint.h>

enum {
    /* Longer than the interval between two CLAIM messages from a running member. */
    RETIREMENT_QUIET_MS = 2000,
    RETIREMENT_DISMISSED_MAX = 4,
};

/* The state that survives a restart. A zeroed record means that no notice has been received. */
struct retirement_record {
    /* This node's history id, and its incarnation, which identifies one lifetime of its data
     * directory. The record is discarded if either changes. */
    uint64_t history, incarnation;
    uint64_t successor; /* the history that replaced ours; 0 if not retired */
    uint64_t sender;    /* incarnation of the member that sent the notice */
    uint64_t dismissed[RETIREMENT_DISMISSED_MAX]; /* successors to ignore, newest first */
};

struct retirement {
    struct retirement_record record;
    /* The `successor` and `sender` of a notice on which the decision was postponed, because the
     * sender had recently sent a claim for our history. */
    uint64_t pending, pending_sender;
    uint64_t claimed_since_ms; /* time of the sender's first claim after its notice, or 0 */
};

struct retirement_notice {
    uint64_t successor, sender;
    uint64_t sender_claimed_ms; /* when the sender last claimed our history; 0 if never */
};

enum retirement_verdict { RETIREMENT_UNDECIDED, RETIREMENT_ACCEPTED, RETIREMENT_DISMISSED };

/* Sets this node's current history id and incarnation. Resets all other state if they differ from
 * the values in the record. */
void retirement_set_self(struct retirement *retirement, uint64_t history, uint64_t incarnation);

/* Handles a member's notice that it has replaced our history. The member repeats the notice while
 * the verdict is undecided. */
enum retirement_verdict retirement_on_notice(struct retirement *retirement,
                                             const struct retirement_notice *notice,
                                             uint64_t now_ms);

/* Handles a claim, which shows that the member with the incarnation `sender` is still running with
 * our history. */
void retirement_on_claim(struct retirement *retirement, uint64_t sender, uint64_t now_ms);

/* Reinstates the node if it is retired. Later notices with the same successor are ignored. */
void retirement_reinstate(struct retirement *retirement);

#endif
