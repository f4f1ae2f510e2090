/* edits.h - a summary of the changes that users or other programs made to the synced files. */
#ifndef DELIVERY_SYNC_EDITS_H
#define DELIVERY_SYNC_EDITS_H

#include <stdbool.h>
#include <stdint.h>

/* A zeroed struct means that there are no edits. */
struct edits {
    uint64_t count;
    char first[160]; /* the name of one edited file, as a line of UTF-8 */
    /* True if at least one of the edited files was written by `sync`, rather than added by someone
     * else. In that case, `first` names a file that `sync` wrote. */
    bool has_own;
};

#endif
