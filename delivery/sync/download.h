/* download.h - saves the staged events of a large download, so that a restart continues it.
 *
 * STATE/download.db has these events, the position of the watch after them, and the cursor of the
 * state that they apply to. It is only a cache: if it cannot be written or read, or if the disk is
 * short of space, it is removed. */
#ifndef DELIVERY_SYNC_DOWNLOAD_H
#define DELIVERY_SYNC_DOWNLOAD_H

#include "client/private.h"
#include "delivery/sync/local_copy.h"

/* Zeroed has nothing saved. */
struct download {
    uint64_t bytes, saved_bytes; /* of the staged events */
    uint64_t saved_rowid;
};

/* Call this for each reset and change that was staged. */
void download_note(struct download *download, const struct local_copy *copy,
                   const struct ca_watch_event *event);

/* Returns true if enough has arrived to be worth the delay of download_save. */
bool download_is_due(const struct download *download);

/* `place` must follow the last staged event. Returns the errors of local_copy.h, but none for the
 * saved file. */
MUST_USE enum err download_save(struct download *download, struct local_copy *copy,
                                const struct watch_place *place);

/* Stages the saved events in a copy that was just opened, and sets `place`, if there are any for
 * its state. After false, the file is removed, and the caller must open the copy again. */
MUST_USE bool download_load(struct download *download, struct local_copy *copy,
                            struct watch_place *place);

/* Call this when the staged events have been committed, or are of no use. */
void download_remove(struct download *download, const struct state_dir *state);

#endif
