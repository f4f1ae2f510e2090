/* tag_sweep.h - removes the rows of forgotten tags from state.db.
 *
 * A tag that has not been used for a long time is forgotten (apply_tags.h), and from then on its
 * rows are ignored. Each node removes them independently, in one pass over all tags and departures.
 */
#ifndef STORAGE_KEYS_TAG_SWEEP_H
#define STORAGE_KEYS_TAG_SWEEP_H

#include "storage/state/departures.h"

/* A zeroed struct is ready for use. */
struct tag_sweep {
    uint64_t done_id;   /* all tags whose newest change is at most this id have been removed */
    uint64_t pass_id;   /* what done_id will be after the current pass */
    struct bytes after; /* the last tag that the pass has read; empty between passes */
    bool is_at_departures;
    struct departures_walk departures;
};

void tag_sweep_close(struct tag_sweep *sweep);

/* Does one step of the pass, in a transaction of its own. A tag is removed if the id of its newest
 * change is at most `forgotten_id`. The caller takes `forgotten_id` from the applied state stored
 * in state.db. Returns ERR_NOSPACE, ERR_CORRUPT or ERR_IO. After ERR_NOSPACE, the step can be
 * retried. */
MUST_USE enum err tag_sweep_step(struct tag_sweep *sweep, struct state *state,
                                 uint64_t forgotten_id);

#endif
