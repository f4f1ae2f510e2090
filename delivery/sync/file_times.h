/* file_times.h - sets the modification times of the files in a version of the synced directory,
 * just before that version goes live.
 *
 * Services detect changes by these times: BIND reloads a zone only if its file is newer, and
 * nginx's ETag and the HTTP Last-Modified header have a resolution of one second. A changed file
 * therefore gets a time in a later second than any time assigned before, even if that is in the
 * future.
 *
 * The last assigned time is stored as the modification time of the empty file `times` in the state
 * directory. If the stored time is more than a day in the future, it came from a wrong clock and is
 * ignored. A changed file is then only guaranteed to be newer than the file that it replaces. */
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

/* Sets the modification times in the tree `next`. A file that equals its counterpart in the tree
 * `live` gets the time of that counterpart, and any other file gets a new time. `live` may be
 * missing. Directories always get a new time. The function needs no free space, and can be repeated
 * after a crash. A failure is only logged, because it must not prevent a revert to the previous
 * version. `touched` may be NULL. */
void file_times_set(const struct state_dir *state, const char *next, const char *live,
                    const struct touched_names *touched);

/* Returns by how many seconds the most recently assigned time is ahead of the clock. */
uint64_t file_times_lead_s(const struct state_dir *state);

#endif
