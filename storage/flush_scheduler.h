/* flush_scheduler.h - the background work of the state thread: it starts and ends the flushes and
 * checkpoints of state.db, does steps of maintenance between them, and limits how much the apply
 * thread may queue meanwhile. flush_policy.h decides what comes next. */
#ifndef STORAGE_FLUSH_SCHEDULER_H
#define STORAGE_FLUSH_SCHEDULER_H

#include "storage/erasure_service.h"
#include "storage/maintenance/maintenance.h"
#include "storage/snapshot_service.h"
#include "storage/flush/flush_pace.h"

struct flush_scheduler {
    const struct storage_context *context; /* all pointers in this struct are borrowed */
    struct loop *loop;
    struct state_writer *writer;
    struct segment_set *segments;
    struct maintenance *maintenance;
    struct snapshot_service *snapshots;
    struct erasure_service *erasure;
    struct flush_pace pace;
    uint32_t pace_timer;
    uint32_t steps_due; /* steps of other work to do before the next flush */
};

/* Before this call, the caller must set the pointer members and zero the others. */
void flush_scheduler_open(struct flush_scheduler *scheduler);

/* Returns true if the state thread has fallen behind. It must then not yield the processor, or its
 * backlog would grow. */
bool flush_scheduler_is_behind(const struct flush_scheduler *scheduler);

/* Starts a flush or a checkpoint, or does one step of other work. Sets *worked if more work may be
 * waiting. An error is fatal to the node. */
MUST_USE enum err flush_scheduler_work(struct flush_scheduler *scheduler, bool *worked);

/* Waits for the running job, and reports its result to the other threads. Returns the errors of
 * state_writer_end(). */
MUST_USE enum err flush_scheduler_end_job(struct flush_scheduler *scheduler);

/* Counts the unflushed data in the state buffer toward the size limit of the state thread's queue.
 * Call it whenever the buffer has changed. */
void flush_scheduler_hold_unwritten(const struct flush_scheduler *scheduler);

#endif
