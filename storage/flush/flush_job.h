/* flush_job.h - the slow part of one flush or checkpoint of state.db.
 *
 * The job can run in a thread of its own, so that the state thread keeps serving reads. The job's
 * thread uses nothing but this struct and what it points to. state_writer.h prepares the job and
 * takes its results. */
#ifndef STORAGE_FLUSH_FLUSH_JOB_H
#define STORAGE_FLUSH_FLUSH_JOB_H

#include "common/worker.h"
#include "storage/flush/state_buffer.h"

enum flush_job_kind {
    FLUSH_JOB_NONE,
    FLUSH_JOB_FLUSH,
    FLUSH_JOB_CHECKPOINT,
    /* A REWRITE job followed by an EMPTY_WAL job erases deleted data from state.db and its WAL. */
    FLUSH_JOB_REWRITE,
    FLUSH_JOB_EMPTY_WAL,
};

struct flush_job {
    enum flush_job_kind kind;
    struct state *state;               /* no other thread uses it while the job runs */
    const struct state_buffer *buffer; /* the data to flush; other threads may read it */
    uint64_t keep_index;               /* an input of FLUSH_JOB_FLUSH */
    struct past_base past;             /* an input of FLUSH_JOB_REWRITE */
    _Atomic bool is_cold; /* the flush has to read pages from disk; any thread may read this */
    _Atomic uint64_t erasure_steps; /* rises while a job of an erasure writes pages */
    struct queue *state_queue;
    struct worker worker;
    /* the results */
    enum err err;
    struct apply_mark mark; /* the applied state, as read back from state.db after a checkpoint */
    uint64_t first_ref;     /* the lowest log index that state.db refers to, after a checkpoint */
};

/* Runs the job in the calling thread. */
void flush_job_run(struct flush_job *job);

/* Runs the job in a new thread, which then pushes WORK_FLUSHED to the queue. If no thread can be
 * started, the job is run and WORK_FLUSHED is pushed before this function returns. The caller joins
 * job->worker. */
void flush_job_start(struct flush_job *job, struct queue *state_queue);

#endif
