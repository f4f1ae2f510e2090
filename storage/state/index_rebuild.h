/* index_rebuild.h - rebuilds the indexes in memory when a node starts.
 *
 * It reads the segments without an .index file up to the applied index. state.db says which entries
 * took effect, the log has their changes, and the hash chain shows that both agree. */
#ifndef STORAGE_STATE_INDEX_REBUILD_H
#define STORAGE_STATE_INDEX_REBUILD_H

#include "storage/index/segment_set.h"
#include "storage/state/past_values.h"
#include "storage/state/state.h"

/* `at` is the mark of `state`. `base` may be NULL; then trimmed changes are left out.
 * ERR_CORRUPT: state.db and the log disagree; the state has to be rebuilt from entry 1.
 * ERR_IO:      the disk refused. */
MUST_USE enum err index_rebuild(struct segment_set *segments, struct state *state,
                                const struct apply_mark *at, const struct past_base *base);

#endif
