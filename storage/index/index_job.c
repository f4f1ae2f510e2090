#include "storage/index/index_job.h"

#include "common/clock.h"
#include "storage/file/io_yield.h"
#include "storage/index/segment_set.h"
#include "storage/log/work_item.h"

#include <assert.h>

/* The job stops yielding the processor once it has run this long, because all other background work
 * waits for it. */
enum { YIELDING_MS = 500 };

static void update_urgency(void *owner)
{
    const struct index_job *job = owner;
    worker_set_urgent(clock_now_ms() - job->began_ms > YIELDING_MS);
}

static void work(struct index_job *job)
{
    job->err = job->task->work != NULL ? job->task->work(job) : ERR_NONE;
    segment_index_close(&job->index);
    bytes_trim_heap();
}

static int run_thread(void *self)
{
    struct index_job *job = self;
    io_yield_this_thread();
    worker_on_yield(update_urgency, job);
    work(job);
    work_item_push(job->state_queue, WORK_INDEXED, 0, 0);
    return 0;
}

enum err index_job_start(struct index_job *job, const struct index_task *task,
                         struct segment_handle *handle, void *owner)
{
    assert(!index_job_is_running(job));
    index_summary_close(&job->draft);
    job->task = task;
    job->handle = handle;
    job->owner = owner;
    job->began_ms = clock_now_ms();
    if (job->state_queue != NULL &&
        worker_start(&job->worker, "index", run_thread, job) == ERR_NONE)
        return ERR_NONE;
    work(job);
    return index_job_end(job);
}

enum err index_job_end(struct index_job *job)
{
    const struct index_task *task = job->task;
    worker_join(&job->worker);
    job->task = NULL;
    if (task == NULL)
        return ERR_NONE;
    enum err err = task->finish != NULL ? task->finish(job, job->err) : job->err;
    if (!index_job_is_running(job))
        index_summary_close(&job->draft);
    return err;
}

void index_job_cancel(struct index_job *job)
{
    worker_join(&job->worker);
    job->task = NULL;
    index_summary_close(&job->draft);
}

enum err index_job_write(struct index_job *job, const struct segment_index *index,
                         const struct digest *file)
{
    job->draft.first_index = job->handle->first;
    job->draft.last_index = job->handle->last;
    job->draft.file = *file;
    return index_file_write_draft(job->handle->path, index, &job->draft);
}

enum err index_job_commit(struct index_job *job)
{
    struct segment_handle *handle = job->handle;
    segment_set_release(handle);
    TRY(index_file_commit_draft(handle->path));
    index_summary_close(&handle->summary);
    handle->summary = job->draft;
    handle->bytes = 0;
    job->draft = (struct index_summary){0};
    return ERR_NONE;
}
