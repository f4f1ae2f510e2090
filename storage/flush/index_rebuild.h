/* index_rebuild.h - rebuilds indexes from the log.
 *
 * The log has the changes, but does not say which entries took effect. That is known from the
 * outcomes, from saved_runs.h, or from the corrupt file (index_remains.h). As a last resort, it is
 * guessed. In each case the hash chain proves the result. */
#ifndef STORAGE_FLUSH_INDEX_REBUILD_H
#define STORAGE_FLUSH_INDEX_REBUILD_H

#include "storage/index/segment_set.h"
#include "storage/keys/past_values.h"
#include "storage/state/state.h"

/* Builds the indexes of all segments without a usable .index file, in memory, when a node starts.
 * `at` is the mark of `state`. `base` may be NULL; then trimmed changes are left out.
 * ERR_CORRUPT: state.db and the log disagree; the state has to be rebuilt from entry 1.
 * ERR_IO:      the disk refused. */
MUST_USE enum err index_rebuild(struct segment_set *segments, struct state *state,
                                const struct apply_mark *at, const struct past_base *base);

/* Builds the index of an intact segment whose .index file is corrupt, and whose summary is in
 * memory. Returns ERR_CORRUPT if it cannot be rebuilt, or ERR_IO. */
MUST_USE enum err index_rebuild_segment(const struct segment_handle *handle, struct state *state,
                                        struct segment_index *index);

#endif
