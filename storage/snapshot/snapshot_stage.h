/* snapshot_stage.h - the last check of a received snapshot, which then becomes a generation
 * directory (generation.h).
 *
 * Whether and when the node changes over to that directory is decided in snapshot_install.h. */
#ifndef STORAGE_SNAPSHOT_SNAPSHOT_STAGE_H
#define STORAGE_SNAPSHOT_SNAPSHOT_STAGE_H

#include "storage/log/segment.h"
#include "storage/snapshot/snapshot_receive.h"

/* Checks a completely received snapshot, prepares its newest segment for writing, syncs everything,
 * and renames the directory to that of `generation`. `incoming` is empty afterwards. Writes the
 * name of the newest segment to `newest`. If the state, log and manifest do not agree, removes the
 * snapshot and returns ERR_CORRUPT. Returns ERR_IO on a disk error. */
MUST_USE enum err snapshot_stage_build(struct snapshot_receive *incoming, uint64_t generation,
                                       char newest[SEGMENT_NAME_MAX]);

/* Checks that the manifest matches the state and the log (I16 in docs/internals/guarantees.md). It
 * reads the whole state, so it is too slow to use in a running node. Changes nothing. On
 * ERR_CORRUPT, `*name` is the name of the corrupt file. */
MUST_USE enum err snapshot_stage_check(const char *directory, const struct manifest *manifest,
                                       const char **name);

#endif
