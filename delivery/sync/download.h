/* download.h - saves the staged events of a large download, so that a restart continues it.
 *
 * STATE/download.db has these events, the position of the watch after them, and the cursor of the
 * state that they apply to. It is only a cache: if it cannot be written or read, or if the disk is
 * short of space, it is removed. */
#ifndef DELIVERY_SYNC_DOWNLOAD_H
#define DELIVERY_SYNC_DOWNLOAD_H

#include "client/private.h"
#include "delivery/sync/local_copy.h"

/* A zeroed struct means that nothing is saved. */
struct download {
    uint64_t bytes, saved_bytes; /* size of all staged events, and of the saved ones */
    uint64_t saved_rowid;
};

/* Call this for each reset and change that was staged. */
void download_note(struct download *download, const struct local_copy *copy,
                   const struct ca_watch_event *event);

/* Returns true if enough has arrived to be worth the delay of download_save. */
bool download_is_due(const struct download *download);

/* Saves the staged events and `place`, the position of the watch after the last of them. Returns
 * the errors of local_copy.h; a failure to write download.db is not returned. */
MUST_USE enum err download_save(struct download *download, struct local_copy *copy,
                                const struct watch_place *place);

/* If events were saved for the state of the newly opened copy, stages them and sets `place`.
 * Returns false if the file is unusable; it is then removed, and the caller must reopen the
 * copy. */
MUST_USE bool download_load(struct download *download, struct local_copy *copy,
                            struct watch_place *place);

/* Call this when the staged events have been committed, or are of no use. */
void download_remove(struct download *download, const struct state_dir *state);

#endif
