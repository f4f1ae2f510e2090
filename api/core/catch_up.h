/* catch_up.h - PURE: decides when a lagging node withholds updates from watches that have already
 * received their initial data.
 *
 * A node that is catching up replays outdated values, such as a bad value that has since been
 * rolled back. A watcher that received these values would apply the bad value again. So the node
 * withholds updates until it has applied the highest commit index that it knows of, even if it
 * loses its leader meanwhile.
 *
 * Entries that were queued on a slow link carry the commit index from the time when they were sent,
 * so the node appears to be up to date. It detects this case from the entries' old timestamps, and
 * requests a read index from the leader. The reply arrives only after all queued entries, and tells
 * the node how far it has to catch up. */
#ifndef API_CORE_CATCH_UP_H
#define API_CORE_CATCH_UP_H

#include <stdbool.h>
#include <stdint.h>

enum {
    /* An entry's delay is the time from its timestamp until it is applied here. The entry is "late"
     * if its delay exceeds the shortest observed delay by more than this margin. */
    CATCH_UP_LATE_MS = 500,
    /* Clocks drift and are set back, so the shortest observed delay is remembered only for one or
     * two periods of this length. */
    CATCH_UP_PERIOD_MS = 30000,
    CATCH_UP_FAR_MS = 2000,
    /* Without a leader, the node stops waiting for the read index after this time. */
    CATCH_UP_INDEX_MS = 10000,
    /* The node catches up in rounds. A round ends when the node has applied its target index, but
     * by then the leader may be far ahead again. Updates stay withheld as long as each round is
     * clearly shorter than the previous round. If the rounds stop getting shorter, the node must
     * still deliver changes, so it lets updates through for CATCH_UP_OPEN_MS before it withholds
     * them again. */
    CATCH_UP_OPEN_MS = 1000,
};

/* A zeroed struct is the initial state, in which no updates are withheld. */
struct catch_up {
    bool is_holding, needs_index;
    uint64_t target; /* the index that ends this round */
    uint64_t began_ms, previous_round_ms, open_until_ms;
    /* The highest observed value of log time minus local time, which corresponds to the shortest
     * delay. `period_offset_ms` covers the current period, and `offset_ms` also covers the previous
     * period. Each is 0 if unknown. */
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
    uint64_t entry_ms; /* log time of the last entry that was applied */
    /* The last reported log time, and the local time of that report; 0 if there was no report. */
    uint64_t log_ms, log_heard_ms;
    /* The last read index, and the local time at which it was requested; 0 if there is none. */
    uint64_t index, index_asked_ms;
};

/* Returns true if updates must be withheld from watches. */
bool catch_up_update(struct catch_up *catch_up, const struct catch_up_facts *facts,
                     uint64_t now_ms);

#endif
