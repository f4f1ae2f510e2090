/* file_times.h - sets the modification times of a version just before it goes live.
 *
 * BIND loads a zone only if its file is newer than the last one, and the ETag of nginx and the
 * Last-Modified of every web server count whole seconds. So a file that differs from the live one
 * gets a time in a later second than any file of this directory has had, even if that is in the
 * future. The last such time is the modification time of the empty file STATE/times. If it is more
 * than a day ahead, a wrong clock has set it, and only the time of the replaced file counts. */
#ifndef DELIVERY_SYNC_FILE_TIMES_H
#define DELIVERY_SYNC_FILE_TIMES_H

#include "delivery/sync/state_dir.h"
#include "delivery/sync/touched_names.h"

#include <stdint.h>
#include <time.h>

/* Returns true if the file time `time` is certainly before `wall_ns`, given that the clock for file
 * times can lag by a tick. */
static inline bool file_time_is_before(struct timespec time, uint64_t wall_ns)
{
    enum { LAG_NS = 20000000 };
    return (uint64_t)time.tv_sec * 1000000000 + (uint64_t)time.tv_nsec + LAG_NS < wall_ns;
}

/* Gives each file of the tree `next` a new time, unless it equals its counterpart in the tree
 * `live`, whose time it then gets. `live` may be missing. Directories always get a new time. This
 * needs no free space, and can be repeated after a crash. A failure must not prevent a revert, so
 * it is only logged. `touched` may be NULL. */
void file_times_set(const struct state_dir *state, const char *next, const char *live,
                    const struct touched_names *touched);

/* Returns by how many seconds the most recently assigned time is ahead of the clock. */
uint64_t file_times_lead_s(const struct state_dir *state);

#endif
