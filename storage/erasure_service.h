/* erasure_service.h - completes an erasure (protocol/tables/erasure.h) on this node, by removing
 * the remaining copies of the trimmed changes from the node's files.
 *
 * As after any trim, segment_purge.h first saves the current values of keys and deletes the trimmed
 * log segments. This service then drops the snapshots, rewrites state.db, empties the WAL, and
 * deletes the files that crashes and repairs have left. Finally, it records the erasure in the file
 * `erased` beside state.db. If that file does not record the newest erasure, for example after a
 * crash or the installation of a snapshot, the service repeats all steps. */
#ifndef STORAGE_ERASURE_SERVICE_H
#define STORAGE_ERASURE_SERVICE_H

#include "storage/maintenance/maintenance.h"
#include "storage/snapshot_service.h"

/* The owner sets the pointers, which are borrowed. */
struct erasure_service {
    const struct storage_context *context;
    struct state_writer *writer;
    struct segment_set *segments;
    const struct maintenance *maintenance;
    struct snapshot_service *snapshots;
    /* The log times of the last erasure for which state.db was rewritten, the last one that was
     * completed, and the last one that was reported to the apply thread. */
    uint64_t rewritten_ts, erased_ts, reported_ts;
    uint64_t not_before_ms;
    uint64_t steps;    /* of maintenance, that an erasure has waited for */
    enum err obstacle; /* the last logged error that delays the erasure, or ERR_NONE */
};

/* Reads the file `erased`. Must be called after state.db and the log segments are open. Returns
 * ERR_IO on a disk error. */
MUST_USE enum err erasure_service_open(struct erasure_service *service);

bool erasure_service_is_pending(const struct erasure_service *service);

/* Returns a number that keeps changing while an erasure advances, and stays the same while it is
 * stuck, for example on a full disk. Returns 0 if no erasure is pending. */
uint64_t erasure_service_progress(const struct erasure_service *service);

/* Call erasure_service_begin_job() while the state writer has no job. If a step of the erasure is
 * due, the function gives the writer a job. The caller then runs that job, and calls
 * erasure_service_end_job(). Both functions can return ERR_IO. Other problems, such as a full disk,
 * only delay the erasure. */
MUST_USE enum err erasure_service_begin_job(struct erasure_service *service, uint64_t now_ms);
MUST_USE enum err erasure_service_end_job(struct erasure_service *service, uint64_t now_ms);

#endif
