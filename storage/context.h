/* context.h - the data that the storage process shares with its three threads.
 *
 * Everything in the context outlives the threads, and the threads share no other memory. Apart from
 * the last three members of the context, threads exchange data only through queues
 * (work_item.h). */
#ifndef STORAGE_CONTEXT_H
#define STORAGE_CONTEXT_H

#include "common/service.h"
#include "protocol/latency.h"
#include "storage/log/recovered.h"
#include "storage/log/work_item.h"

#include <semaphore.h>

/* The argument of journal_thread_run, apply_thread_run and state_thread_run. */
struct storage_context {
    /* The directories and the name of the process. `base->loop` belongs to the main thread. */
    const struct service_base *base;
    uint64_t life; /* identifies this run of the process in the messages LOADED and STORED */
    struct thread_queues *queues;
    const struct recovered *found;
    uint64_t disk_low_bytes, ballast_bytes;
    sem_t *ready;
    struct recovery *recovery;   /* the journal thread takes ownership of this */
    struct latency sync_latency; /* recorded by the journal thread, reported by the state thread */
    _Atomic bool allows_large_pages; /* set by the state thread; see journal.h */
    _Atomic uint64_t truncated_from; /* set by the journal thread; see journal.h */
};

/* Returns the directory that contains the log and state.db. */
static inline const char *storage_home(const struct storage_context *context)
{
    return context->found->home != NULL ? context->found->home : context->base->data;
}

/* Signals that the calling thread now serves its socket. Each thread calls this once; the process
 * is ready when all three have done so. */
static inline void storage_ready(struct storage_context *context)
{
    sem_post(context->ready);
}

#endif
