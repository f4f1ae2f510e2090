#include "storage/flush/flush_job.h"

#include "storage/file/disk_space.h"
#include "storage/file/io_yield.h"
#include "storage/log/work_item.h"
#include "storage/state/log_values.h"
#include "storage/state/prefetch.h"
#include "storage/state/state_shrink.h"

/* The running job stops yielding the processor when more than this many bytes wait for the next
 * flush, or while the apply thread waits for room in the queue. */
#define URGENT_BYTES MiB(16)

/* Only the flush of a backlog or of a replayed log makes the WAL larger than this. */
#define WAL_BYTES_MAX MiB(128)

static void on_yield(void *owner)
{
    struct flush_job *job = owner;
    struct queue *queue = job->state_queue;
    job->erasure_steps += job->kind == FLUSH_JOB_REWRITE || job->kind == FLUSH_JOB_EMPTY_WAL;
    worker_set_urgent(queue_load(queue) > URGENT_BYTES || queue_is_full(queue));
}

/* Checkpoints state.db, and then reads back its applied state (apply_mark) and the lowest log index
 * that its values refer to. Only what is read back counts as durable. */
static enum err run_checkpoint(struct flush_job *job)
{
    struct store *store = &job->state->store;
    TRY(store_checkpoint(store));
    if (disk_space_of_file(store->path, "-wal") > WAL_BYTES_MAX && store_empty_wal(store) == ERR_IO)
        return ERR_IO; /* if a reader is in the way, the next checkpoint tries again */
    TRY(state_read_mark(job->state, &job->mark));
    return log_values_first(store, &job->first_ref);
}

static enum err run_flush(struct flush_job *job)
{
    struct prefetch_parts keys = prefetch_parts_of_keys(&job->buffer->collection.keys);
    job->is_cold = prefetch_is_needed(job->state, &keys);
    if (job->is_cold)
        prefetch_run(job->state, &keys);
    return state_buffer_write(job->buffer, job->state, job->keep_index);
}

static enum err run_rewrite(struct flush_job *job)
{
    struct key_tables *tables = &job->state->tables;
    TRY(store_begin(&job->state->store));
    TRY(key_tables_finish(tables, past_base_prune(&job->past, tables)));
    return state_shrink_rewrite(&job->state->store);
}

void flush_job_run(struct flush_job *job)
{
    io_yield_free_slowly(job->kind == FLUSH_JOB_REWRITE || job->kind == FLUSH_JOB_EMPTY_WAL);
    if (job->kind == FLUSH_JOB_REWRITE)
        job->err = run_rewrite(job);
    else if (job->kind == FLUSH_JOB_EMPTY_WAL)
        job->err = state_shrink_erase_wal(&job->state->store);
    else
        job->err = job->kind == FLUSH_JOB_FLUSH ? run_flush(job) : run_checkpoint(job);
    io_yield_free_slowly(false);
}

static void run_and_report(struct flush_job *job)
{
    flush_job_run(job);
    work_item_push(job->state_queue, WORK_FLUSHED, 0, 0);
}

static int run_thread(void *self)
{
    struct flush_job *job = self;
    io_yield_this_thread();
    worker_on_yield(on_yield, job);
    run_and_report(job);
    return 0;
}

void flush_job_start(struct flush_job *job, struct queue *state_queue)
{
    job->state_queue = state_queue;
    if (worker_start(&job->worker, "flush", run_thread, job) != ERR_NONE)
        run_and_report(job);
}
