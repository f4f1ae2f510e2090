/* sync_progress.h - PURE: determines how far `sync` has got in applying the last state that it
 * received. A state is the content of all synced keys at one change id. This progress decides which
 * change is acknowledged to the cluster (sync_status.h), and the exit code of --once. */
#ifndef DELIVERY_SYNC_SYNC_PROGRESS_H
#define DELIVERY_SYNC_SYNC_PROGRESS_H

#include "delivery/sync/retry.h"

struct sync_progress {
    /* The retry status of opening the local copy, updating the directory, and reloading the
     * service. The pointers are borrowed. */
    const struct retry *open, *update, *reload;
    bool has_copy;                            /* the local copy of the keys is open */
    bool is_synced, is_current, is_resetting; /* see the same members in state_feed.h */
    /* True if the last state is not being stored yet, because its node is still catching up. */
    bool is_held;
    bool is_behind_marker; /* a large publish is incomplete */
    /* These flags describe the incomplete publish (see marker_hold.h). `began_empty` means that
     * this machine had no synced data in use when it began to wait for the publish. `is_overdue`
     * means that the wait has lasted too long. */
    bool began_empty, is_overdue;
    /* True if `sync` maintains a directory rather than an SQLite file, and no reset event, which
     * replaces all keys, is waiting to be committed to the local copy. */
    bool has_base;
    bool is_built;    /* the live version was built from the stored keys */
    bool owes_reload; /* the service has not loaded the live version */
};

/* Returns the first of `open`, `update` and `reload` that has failed, or NULL if none has. */
const struct retry *sync_progress_failure(const struct sync_progress *progress);

/* Returns true until the last state has been applied or has failed. */
bool sync_progress_is_pending(const struct sync_progress *progress);

/* Returns the id of the newest change that has been applied to the directory, or 0 if that is
 * unknown. The result is `last_id`, the id of the last received state, if the directory is up to
 * date. While the directory lags behind, the result is `linked_id`, for which the caller passes the
 * previous result. */
uint64_t sync_progress_linked_id(const struct sync_progress *progress, uint64_t linked_id,
                                 uint64_t last_id);

/* Returns true if a state that has just arrived needs an update of the directory. */
bool sync_progress_wants_update(const struct sync_progress *progress, bool has_new_keys,
                                bool is_intact);

/* If a run with --once has finished, stores its exit code in `*code`. Otherwise leaves `*code`
 * unchanged. */
void sync_progress_finish_once(const struct sync_progress *progress, bool has_state_in_use,
                               int *code);

#endif
