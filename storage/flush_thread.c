#include "storage/flush_thread.h"

#include "storage/file/io_yield.h"
#include "storage/log/work_item.h"

/* With so much waiting for the next flush, or while the apply thread waits for room, this one stops
 * yielding the processor. */
#define URGENT_BYTES MiB(16)

static void update_urgency(void *owner)
{
    worker_set_urgent(queue_load(owner) > URGENT_BYTES || queue_is_full(owner));
}

static void run_job(struct flush_thread *thread)
{
    state_writer_run(thread->writer);
    work_item_push(thread->state_queue, WORK_FLUSHED, 0, 0);
}

static int run(void *self)
{
    struct flush_thread *thread = self;
    io_yield_this_thread();
    worker_on_yield(update_urgency, thread->state_queue);
    run_job(thread);
    return 0;
}

void flush_thread_start(struct flush_thread *thread)
{
    if (worker_start(&thread->worker, "flush", run, thread) != ERR_NONE)
        run_job(thread);
}

void flush_thread_join(struct flush_thread *thread)
{
    worker_join(&thread->worker);
}
