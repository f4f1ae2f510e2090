/* download.h - saves the progress of a large download, so that it can resume after a restart.
 *
 * The file download.db in the state directory holds the watch events that are staged (received but
 * not yet committed to the local copy), the position of the watch after these events, and the
 * cursor that the local copy had before these events. The file is only a cache: it is removed if it
 * cannot be written or read, or if the disk is short of space. */
#ifndef DELIVERY_SYNC_DOWNLOAD_H
#define DELIVERY_SYNC_DOWNLOAD_H

#include "client/private.h"
#include "delivery/sync/local_copy.h"

/* A zeroed struct means that nothing is saved. */
struct download {
    uint64_t bytes, saved_bytes; /* size of all staged events, and of the saved ones */
    uint64_t saved_rowid;
};

/* Accounts for a watch event. Call this for each reset or change event after staging it. */
void download_note(struct download *download, const struct local_copy *copy,
                   const struct ca_watch_event *event);

/* Returns true if enough unsaved data has arrived to be worth the delay of download_save. */
bool download_is_due(const struct download *download);

/* Saves the staged events and `place`, the position of the watch after the last of them. Returns
 * the errors of local_copy.h; a failure to write download.db is not returned. */
MUST_USE enum err download_save(struct download *download, struct local_copy *copy,
                                const struct watch_place *place);

/* Resumes a saved download, if there is one: stages its events in `copy`, which must be newly
 * opened, and sets `place` to the saved position of the watch. Returns false if the file is
 * unusable; it is then removed, and the caller must reopen the copy. */
MUST_USE bool download_load(struct download *download, struct local_copy *copy,
                            struct watch_place *place);

/* Removes download.db. Call this when the staged events have been committed, or are no longer
 * needed. */
void download_remove(struct download *download, const struct state_dir *state);

#endif
