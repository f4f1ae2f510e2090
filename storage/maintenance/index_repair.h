/* index_repair.h - rebuilds corrupt .index files while the node is running.
 *
 * An index contains "runs", which map log entries to change ids. This module also copies the runs
 * of each intact index into state.db (saved_runs.h). With that copy, even an .index file that is
 * lost completely can be rebuilt. */
#ifndef STORAGE_MAINTENANCE_INDEX_REPAIR_H
#define STORAGE_MAINTENANCE_INDEX_REPAIR_H

#include "storage/index/segment_set.h"
#include "storage/state/state.h"

struct index_repair {
    uint64_t not_before_ms;
    /* The following fields are used by the index job. */
    struct segment_set *segments;
    const char *state_path;
};

/* Returns a segment whose index must be rebuilt or whose runs must be saved, or NULL if no such
 * work is due. */
struct segment_handle *index_repair_next(const struct index_repair *repair,
                                         const struct segment_set *segments, uint64_t now_ms);

/* Starts to rebuild the segment's index, or saves its runs. A step that fails because of corruption
 * or a full disk is tried again after the next scrub of the segment. Returns ERR_IO if the disk
 * failed. */
MUST_USE enum err index_repair_step(struct index_repair *repair, struct segment_set *segments,
                                    struct segment_handle *handle, struct state *state);

#endif
