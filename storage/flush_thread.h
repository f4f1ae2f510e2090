/* flush_thread.h - runs one flush or checkpoint of state.db at a time in a thread of its own, so
 * that the state thread keeps serving reads. */
#ifndef STORAGE_FLUSH_THREAD_H
#define STORAGE_FLUSH_THREAD_H

#include "common/worker.h"
#include "storage/state/state_writer.h"

struct flush_thread {
    struct state_writer *writer;
    struct queue *state_queue;
    struct worker worker;
};

/* Runs the job that the writer has begun, and then pushes WORK_FLUSHED to the queue. If no thread
 * can be started, it does both before it returns. */
void flush_thread_start(struct flush_thread *thread);

/* Waits until the job has run. Does nothing if there is none. */
void flush_thread_join(struct flush_thread *thread);

#endif
