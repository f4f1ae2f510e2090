/* catch_up.h - PURE: when a node holds back its state from watches that already have one.
 *
 * A node that is catching up passes through states that the cluster has left, such as a bad value
 * before its rollback. A machine that applied them would go through the incident again. So the node
 * holds its state back until it has applied the commit index that it knows of, also if it loses its
 * leader meanwhile.
 *
 * Entries that were queued on a slow link carry the commit index of their own time, so nothing
 * seems to be missing. They are recognized by their age. The node then needs a read index, which
 * arrives after the whole queue. */
#ifndef API_CORE_CATCH_UP_H
#define API_CORE_CATCH_UP_H

#include <stdbool.h>
#include <stdint.h>

enum {
    CATCH_UP_LATE_MS = 500, /* an entry that takes this much longer than the fastest news is late */
    /* Clocks drift and are set back, so the fastest news counts for one or two such periods. */
    CATCH_UP_PERIOD_MS = 30000,
    CATCH_UP_FAR_MS = 2000,
    CATCH_UP_INDEX_MS = 10000, /* without a leader, the read index is given up after this time */
    /* After a round, the leader may be far ahead again. The hold continues while each round is
     * clearly shorter than the last. A node that does not catch up must still deliver, so it then
     * holds nothing back for this long. */
    CATCH_UP_OPEN_MS = 1000,
};

/* Zeroed, nothing is held back. */
struct catch_up {
    bool is_holding, needs_index;
    uint64_t target; /* the index that ends this round */
    uint64_t began_ms, previous_round_ms, open_until_ms;
    /* The highest difference between log time and our clock, in this period and in the last two
     * together; 0: unknown. */
    int64_t period_offset_ms, offset_ms;
    uint64_t period_end_ms;
    uint64_t entry_ms; /* log time of the last entry that was applied */
    bool is_late;      /* that entry */
};

struct catch_up_facts {
    uint64_t commit;   /* the highest that a leader has reported */
    uint64_t regained; /* what it was when this node last found a leader */
    uint64_t received, applied;
    uint64_t behind_ms; /* see apply_lag.h */
    bool has_leader;
    uint64_t entry_ms;              /* log time of the last entry that was applied */
    uint64_t log_ms, log_heard_ms;  /* log time as last reported, and when that was; or 0 */
    uint64_t index, index_asked_ms; /* the last read index, and when it was requested; or 0 */
};

/* Returns true if the state is held back. */
bool catch_up_update(struct catch_up *catch_up, const struct catch_up_facts *facts,
                     uint64_t now_ms);

#endif
