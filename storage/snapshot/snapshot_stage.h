/* snapshot_stage.h - does the final check of a received snapshot, and turns the snapshot into a
 * generation: a directory with a complete log and state (generation.h).
 *
 * snapshot_install.h decides whether and when the node switches to that directory. */
#ifndef STORAGE_SNAPSHOT_SNAPSHOT_STAGE_H
#define STORAGE_SNAPSHOT_SNAPSHOT_STAGE_H

#include "storage/log/segment.h"
#include "storage/snapshot/snapshot_receive.h"

/* Checks a completely received snapshot, prepares its newest segment for writing, syncs everything,
 * and renames the snapshot's directory so that it becomes generation number `generation`.
 * `incoming` is empty afterwards. Writes the name of the newest segment to `newest`. If the state,
 * log and manifest do not agree, removes the snapshot and returns ERR_CORRUPT. Returns ERR_IO on a
 * disk error. */
MUST_USE enum err snapshot_stage_build(struct snapshot_receive *incoming, uint64_t generation,
                                       char newest[SEGMENT_NAME_MAX]);

/* Checks that the manifest matches the state and the log (I16 in docs/internals/guarantees.md). It
 * reads the whole state, so it is too slow to use in a running node. Changes nothing. On
 * ERR_CORRUPT, `*name` is the name of the corrupt file. */
MUST_USE enum err snapshot_stage_check(const char *directory, const struct manifest *manifest,
                                       const char **name);

#endif
