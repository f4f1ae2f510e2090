/* segment_purge.h - deletes segments that lie below the cut of the log, one at a time.
 *
 * The oldest is deleted first, and only if the next one has a durable entry: the log never has a
 * gap and is never empty. Readers do not see cut changes long before that (retention.h). Values
 * that the collection still needs from a segment are made durable in state.db first, and so are
 * those for reads of the past (past_values.h) unless the disk is low.
 *
 * A node without peers has no other copy of a row that is corrupt in state.db. It therefore reads
 * all of that file before it deletes the first segment of the log, or those of an erasure. */
#ifndef STORAGE_MAINTENANCE_SEGMENT_PURGE_H
#define STORAGE_MAINTENANCE_SEGMENT_PURGE_H

#include "storage/file/slow_delete.h"
#include "storage/index/segment_set.h"
#include "storage/flush/state_writer.h"
#include "storage/state/state_check.h"

enum { SEGMENT_PURGE_RETRY_MS = 5000 }; /* after a value could not be read */

struct segment_purge {
    struct slow_delete deletion; /* of a segment that is no longer part of the log */
    uint64_t not_before_ms;      /* of the next copy of values */
    uint64_t copied_bytes;       /* counter */
    uint64_t spare_bytes;        /* below this much free space the disk is low */
    struct state_check check;    /* of state.db */
    uint64_t checked_index;      /* segments that begin up to this index need no further check */
};

void segment_purge_close(struct segment_purge *purge);

/* The number of segments that wait to be deleted. */
uint32_t segment_purge_backlog(struct segment_set *segments, const struct state_writer *writer);

/* Returns true if the next segment cannot be deleted until segment_purge_check has read state.db.
 * A low disk does not wait for that. */
bool segment_purge_needs_check(const struct segment_purge *purge, struct segment_set *segments,
                               const struct state_writer *writer);

/* Checks one slice of state.db. Returns ERR_IO if it is corrupt (state_damage.h) or unreadable. */
MUST_USE enum err segment_purge_check(struct segment_purge *purge, struct state_writer *writer);

/* True: segment_purge_step has something to do now. */
bool segment_purge_due(const struct segment_purge *purge, struct segment_set *segments,
                       const struct state_writer *writer, uint64_t now_ms);

/* True: a checkpoint of state.db would make a cut durable, so that a segment can be deleted. */
bool segment_purge_needs_checkpoint(struct segment_set *segments,
                                    const struct state_writer *writer);

/* Copies some values, removes the oldest segment from the log, or deletes a part of its file.
 * *met_damage: a value that is needed cannot be read, so the segment stays. ERR_IO: the node stops.
 */
MUST_USE enum err segment_purge_step(struct segment_purge *purge, struct segment_set *segments,
                                     struct state_writer *writer, uint64_t now_ms,
                                     bool *met_damage);

#endif
