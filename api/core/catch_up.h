/* catch_up.h - PURE: decides when a lagging node withholds updates from watches that have already
 * received their initial data.
 *
 * A node that is catching up replays outdated values, such as a bad value that has since been
 * rolled back. A watching machine that received these values would repeat the incident. So the node
 * withholds updates until it has applied the highest commit index that it knows of, even if it
 * loses its leader meanwhile.
 *
 * Entries that were queued on a slow link carry the commit index from the time when they were sent,
 * so nothing seems to be missing. Such entries are recognized by their old timestamps. The node
 * then requests a read index from the leader, whose reply arrives only after all queued entries. */
#ifndef API_CORE_CATCH_UP_H
#define API_CORE_CATCH_UP_H

#include <stdbool.h>
#include <stdint.h>

enum {
    /* An entry is late if its delay exceeds the shortest observed delay by more than this. */
    CATCH_UP_LATE_MS = 500,
    /* Clocks drift and are set back, so the shortest observed delay is remembered only for one or
     * two periods of this length. */
    CATCH_UP_PERIOD_MS = 30000,
    CATCH_UP_FAR_MS = 2000,
    /* Without a leader, the node stops waiting for the read index after this time. */
    CATCH_UP_INDEX_MS = 10000,
    /* The node catches up in rounds. A round ends when the node has applied its target index, but
     * by then the leader may be far ahead again. Updates stay withheld as long as each round is
     * clearly shorter than the previous round. A node that fails to catch up must still deliver
     * changes, so it then stops withholding updates for this long. */
    CATCH_UP_OPEN_MS = 1000,
};

/* A zeroed struct holds nothing back. */
struct catch_up {
    bool is_holding, needs_index;
    uint64_t target; /* the index that ends this round */
    uint64_t began_ms, previous_round_ms, open_until_ms;
    /* The highest difference between log time and our clock, in the current period
     * (`period_offset_ms`), and in the current and previous periods together (`offset_ms`); 0 if
     * unknown. */
    int64_t period_offset_ms, offset_ms;
    uint64_t period_end_ms;
    uint64_t entry_ms; /* log time of the last entry that was applied */
    bool is_late;      /* the last applied entry arrived late */
};

struct catch_up_facts {
    uint64_t commit;   /* the highest commit index that a leader has reported */
    uint64_t regained; /* the leader's commit index when this node last found a leader */
    uint64_t received, applied;
    uint64_t behind_ms; /* see apply_lag.h */
    bool has_leader;
    uint64_t entry_ms;              /* log time of the last entry that was applied */
    uint64_t log_ms, log_heard_ms;  /* the last reported log time and when it was reported, or 0 */
    uint64_t index, index_asked_ms; /* the last read index, and when it was requested; or 0 */
};

/* Returns true if updates must be withheld from watches. */
bool catch_up_update(struct catch_up *catch_up, const struct catch_up_facts *facts,
                     uint64_t now_ms);

#endif
