/* work_item.h - what the threads of storage pass to one another.
 *
 * The journal thread makes entries durable, the apply thread applies them in memory, the state
 * thread serves reads and has state.db written (flush_job.h). These three share no memory but
 * the items; each belongs to its receiver from the moment it is pushed. */
#ifndef STORAGE_LOG_WORK_ITEM_H
#define STORAGE_LOG_WORK_ITEM_H

#include "common/bytes.h"
#include "common/worker.h"

struct segment; /* segment.h */

enum work_kind {
    /* from the journal thread to the apply thread */
    WORK_ENTRIES, /* `records`: durable entries; they replace those from `first` on */

    /* from the state thread to the apply thread */
    WORK_LOAD,    /* state.db is open and can be read, but was not yet compared with the log */
    WORK_WRITTEN, /* changes up to `index` are in state.db, those up to `last` durably */
    WORK_ERASED,  /* the erasure with the log time `index` is finished */

    /* from the apply thread to the state thread */
    WORK_APPLIED, /* `effects` (protocol/log/effect.h) of the entries first..last; `records`: a
                   * struct apply_mark, the state after them, then the bootstrap and config entries
                   */

    /* from the journal thread to the state thread */
    WORK_SEGMENT, /* a new segment at `path` begins with index `first` */
    WORK_GONE,    /* the segment at `path` is deleted by a truncation: close all readers */
    WORK_SEAL,    /* `segment`, the only writing connection to a full segment */

    /* from the state thread to the journal thread */
    WORK_DURABLE, /* state.db is durable up to `index`: full segments up to there can be sealed */
    WORK_INSTALL, /* install generation `first`: a snapshot up to `index` of term `last`, whose
                   * newest segment is named `path` */

    /* from the journal thread to the state thread */
    WORK_REFUSED, /* that snapshot is not installed; `index`: the enum err */

    /* from the flush thread to the state thread */
    WORK_FLUSHED, /* its job has run */

    /* from the index thread to the state thread */
    WORK_INDEXED, /* its job has run */

    /* to all */
    WORK_STOP,
};

enum { WORK_TABLES_MAX = 8 };

/* A key that was not used lately costs a page of state.db, however small its change is. In the
 * state thread's queue it counts as that, which limits how long a flush takes. A key from the log
 * that a start finds counts only as the memory that it takes, so that the node is ready without
 * waiting for a flush. */
enum { WORK_KEY_BYTES = 4096, WORK_REPLAYED_KEY_BYTES = 512 };

struct work_item {
    enum work_kind kind;
    uint64_t first, last, index;
    struct blob *records, *effects; /* one reference each */
    struct blob
        *tables[WORK_TABLES_MAX]; /* WORK_APPLIED: those that have changed (apply_tables.h) */
    struct blob *consumers;       /* WORK_APPLIED: updates (consumer_set.h), or NULL */
    struct segment *segment;      /* taken by the receiver */
    char *path;
};

/* Each thread reads one queue. */
struct thread_queues {
    struct queue journal, apply, state;
};

/* Sends an item that has only numbers. Never waits for the receiver, which may be waiting for the
 * sender. */
static inline void work_item_push(struct queue *queue, enum work_kind kind, uint64_t index,
                                  uint64_t last)
{
    struct work_item *item = bytes_zeroed(1, sizeof *item);
    item->kind = kind;
    item->index = index;
    item->last = last;
    queue_push_now(queue, item, sizeof *item);
}

/* Frees an item with all it owns, except the segment. */
static inline void work_item_free(struct work_item *item)
{
    blob_release(item->records);
    blob_release(item->effects);
    blob_release(item->consumers);
    for (uint32_t table = 0; table < WORK_TABLES_MAX; table++)
        blob_release(item->tables[table]);
    bytes_free(item->path);
    bytes_free(item);
}

#endif
