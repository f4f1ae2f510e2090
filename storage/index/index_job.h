/* index_job.h - work on the whole index of one segment, in a thread of its own.
 *
 * An index can have millions of tags or keys. Writing, checking or freeing such an index takes
 * seconds, during which the state thread must continue to serve reads. One job runs at a time. The
 * state thread does not change or remove the job's segment until the job has ended. */
#ifndef STORAGE_INDEX_INDEX_JOB_H
#define STORAGE_INDEX_INDEX_JOB_H

#include "common/worker.h"
#include "storage/index/index_file.h"

struct segment_handle;
struct index_job;

struct index_task {
    /* Runs in the job's thread, and may be NULL. It may read the segment's path, summary and
     * in-memory index. It may write only to the job, and to fields of `owner` that no other thread
     * uses. */
    enum err (*work)(struct index_job *job);
    /* Runs in the state thread with the result of `work`, and may be NULL. It may start the next
     * job. */
    enum err (*finish)(struct index_job *job, enum err err);
};

/* A zeroed job is idle, and runs its tasks in the calling thread. */
struct index_job {
    struct queue *state_queue;     /* receives WORK_INDEXED when `work` has returned */
    const struct index_task *task; /* NULL while the job is idle */
    struct segment_handle *handle;
    void *owner;
    struct segment_index index; /* scratch space for `work`; freed in the job's thread */
    struct index_summary draft; /* the summary of the file written by index_job_write */
    struct worker worker;
    uint64_t began_ms;
    enum err err;
};

static inline bool index_job_is_running(const struct index_job *job)
{
    return job->task != NULL;
}

/* Starts `task` in a new thread. The job must be idle. If `state_queue` is NULL or no thread can be
 * started, this function runs the whole task itself and returns the result of `finish`. */
MUST_USE enum err index_job_start(struct index_job *job, const struct index_task *task,
                                  struct segment_handle *handle, void *owner);

/* Waits for the running job, if there is one, and returns the result of its `finish`. */
MUST_USE enum err index_job_end(struct index_job *job);

/* Waits for the running job, if there is one, and discards its result. */
void index_job_cancel(struct index_job *job);

/* Called from `work`. Writes a temporary .index file (the draft). `file` is the digest of the
 * segment file. Returns ERR_NOSPACE or ERR_IO. */
MUST_USE enum err index_job_write(struct index_job *job, const struct segment_index *index,
                                  const struct digest *file);

/* Called from `finish`. Installs the draft as the segment's .index file, and updates the segment's
 * summary. Returns ERR_IO on a disk error. */
MUST_USE enum err index_job_commit(struct index_job *job);

#endif
