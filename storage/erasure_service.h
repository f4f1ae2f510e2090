/* erasure_service.h - removes from this node's files what an erasure has trimmed.
 *
 * It begins when segment_purge.h has saved the current values and deleted the segments, as after
 * any trim. It drops the snapshots, rewrites state.db, empties the WAL, and deletes what crashes
 * and repairs have left. Last, it records the erasure in the file `erased` beside state.db.
 * Without that record, as after a crash or the installation of a snapshot, it repeats all steps. */
#ifndef STORAGE_ERASURE_SERVICE_H
#define STORAGE_ERASURE_SERVICE_H

#include "storage/maintenance/maintenance.h"
#include "storage/snapshot_service.h"

/* The owner sets the pointers, which are borrowed. */
struct erasure_service {
    const struct storage_context *context;
    struct state_writer *writer;
    const struct segment_set *segments;
    const struct maintenance *maintenance;
    struct snapshot_service *snapshots;
    uint64_t rewritten_ts, erased_ts, reported_ts; /* the last erasure that has reached each step */
    uint64_t not_before_ms;
    enum err obstacle; /* as it was last logged */
};

/* Reads the record, after the state and the segments are open. Returns ERR_IO. */
MUST_USE enum err erasure_service_open(struct erasure_service *service);

bool erasure_service_is_pending(const struct erasure_service *service);

/* Call it between two jobs of the writer. If a step is due, the writer is busy afterwards; the
 * caller then runs its job, and calls erasure_service_end_job. Both return ERR_IO. Other obstacles,
 * such as a full disk, only delay the erasure. */
MUST_USE enum err erasure_service_begin_job(struct erasure_service *service, uint64_t now_ms);
MUST_USE enum err erasure_service_end_job(struct erasure_service *service, uint64_t now_ms);

#endif
