/* sync_progress.h - PURE: decides how far `sync` has come with the last state that it has received.
 * What is acknowledged (sync_status.h) and the exit code of --once follow from that. */
#ifndef DELIVERY_SYNC_SYNC_PROGRESS_H
#define DELIVERY_SYNC_SYNC_PROGRESS_H

#include "delivery/sync/retry.h"

struct sync_progress {
    const struct retry *open, *update, *reload; /* borrowed */
    bool has_copy;                              /* the local copy of the keys is open */
    bool is_synced, is_current, is_resetting;   /* as in struct state_feed */
    bool is_held;                               /* the state of a stale node is being held back */
    bool is_behind_marker;                      /* a large publish is incomplete */
    bool began_empty, is_overdue;               /* of that publish, as in struct marker_hold */
    bool has_base;    /* there is a directory, and no reset of the keys is waiting to be stored */
    bool is_built;    /* the live version was built from the stored keys */
    bool owes_reload; /* the service has not loaded the live version */
};

/* Returns the first kind of work that has failed, or NULL. */
const struct retry *sync_progress_failure(const struct sync_progress *progress);

/* Returns true until the last state has been applied or has failed. */
bool sync_progress_is_pending(const struct sync_progress *progress);

/* Returns the newest state that the directory has reached: `last_id`, `linked_id`, which is the
 * previous result, or 0 if none is known. */
uint64_t sync_progress_linked_id(const struct sync_progress *progress, uint64_t linked_id,
                                 uint64_t last_id);

/* Returns true if a state that has just arrived needs an update of the directory. */
bool sync_progress_wants_update(const struct sync_progress *progress, bool has_new_keys,
                                bool is_intact);

/* Sets `*code` when --once has finished, and otherwise leaves it unchanged. */
void sync_progress_finish_once(const struct sync_progress *progress, bool has_state_in_use,
                               int *code);

#endif
