/* retirement.h - PURE: decides whether this node is retired, because a member has replaced its
 * history with force-new-cluster.
 *
 * A copy of a member below the file system, such as a clone of its virtual machine, has that
 * member's key. If such a copy is forced while the member itself keeps running, nothing is retired.
 * retirement_link.h has the messages and the file. */
#ifndef CONSENSUS_RETIREMENT_H
#define CONSENSUS_RETIREMENT_H

#include <stdbool.h>
#include <stdint.h>

enum {
    RETIREMENT_QUIET_MS = 2000, /* longer than the pause between two claims of a running member */
    RETIREMENT_DISMISSED_MAX = 4,
};

/* The part that survives a restart. Zeroed, the node was never told anything. */
struct retirement_record {
    uint64_t history, incarnation; /* of this node; with others, the record does not apply */
    uint64_t successor;            /* the history that has replaced ours; 0: it is not retired */
    uint64_t sender;               /* incarnation of the member that said so */
    uint64_t dismissed[RETIREMENT_DISMISSED_MAX]; /* successors to ignore, newest first */
};

struct retirement {
    struct retirement_record record;
    uint64_t pending, pending_sender; /* a notice that waits for its sender to fall silent */
    uint64_t claimed_since_ms;        /* the first claim of a sender after its notice; 0: none */
};

struct retirement_notice {
    uint64_t successor, sender;
    uint64_t sender_claimed_ms; /* when that member last claimed our history; 0: never */
};

enum retirement_verdict { RETIREMENT_UNDECIDED, RETIREMENT_ACCEPTED, RETIREMENT_DISMISSED };

/* Forgets everything unless the record is for this history and this data directory. */
void retirement_set_self(struct retirement *retirement, uint64_t history, uint64_t incarnation);

/* A member says that it has replaced our history. It repeats that while the verdict is undecided.
 */
enum retirement_verdict retirement_on_notice(struct retirement *retirement,
                                             const struct retirement_notice *notice,
                                             uint64_t now_ms);

/* The member with this incarnation is running with our history. */
void retirement_on_claim(struct retirement *retirement, uint64_t sender, uint64_t now_ms);

/* Ends the retirement, if there is one. The same successor cannot cause another. */
void retirement_reinstate(struct retirement *retirement);

#endif
