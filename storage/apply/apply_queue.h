/* apply_queue.h - PURE: entries that are stored and not applied yet, and how far they may be
 * applied.
 *
 * Entries that arrived since the process started are in memory; those that were in the log before
 * are read from disk by the caller. Consensus names committed entries by index and term. Nothing is
 * applied beyond the newest one of these whose term is also that of the stored entry: before that,
 * the entry at the index may be one that is still to be replaced. */
#ifndef STORAGE_APPLY_APPLY_QUEUE_H
#define STORAGE_APPLY_APPLY_QUEUE_H

#include "common/bytes.h"
#include "common/err.h"

enum { APPLY_QUEUE_COMMITTED_MAX = 64, APPLY_QUEUE_FULL_BYTES = 4 << 20 };

struct apply_queue_committed {
    uint64_t index, term;
};

struct apply_queue_slot {
    struct blob *blob; /* held */
    uint32_t offset, size;
};

struct apply_queue {
    uint64_t applied;
    uint64_t target;    /* as found last */
    uint64_t disk_last; /* entries up to here are on disk only */
    uint64_t first;     /* log index of the oldest record in the ring; the others follow it */
    struct apply_queue_slot *ring;
    uint32_t ring_size, begin, count;
    size_t bytes; /* of the records in memory */
    struct apply_queue_committed committed[APPLY_QUEUE_COMMITTED_MAX]; /* by rising index */
    uint32_t committed_count;
};

/* Reads the term of an entry that is on disk. */
struct apply_queue_source {
    enum err (*term)(void *owner, uint64_t index, uint64_t *term);
    void *owner;
};

/* `last` is the index of the last entry on disk. */
void apply_queue_open(struct apply_queue *queue, uint64_t last);
void apply_queue_close(struct apply_queue *queue);

uint64_t apply_queue_last(const struct apply_queue *queue);

/* Adds durable records from index `first` on, in place of all that was there from `first` on. Holds
 * the blob. ERR_CORRUPT: this would replace an applied entry, or leave a gap. */
MUST_USE enum err apply_queue_store(struct apply_queue *queue, struct blob *records,
                                    uint64_t first);

/* The entry at `index` is committed, provided that it has this term. */
void apply_queue_commit(struct apply_queue *queue, uint64_t index, uint64_t term);

/* Finds how far entries may be applied; queue->applied if there is nothing to do.
 * Errors: from the source. */
MUST_USE enum err apply_queue_target(struct apply_queue *queue,
                                     const struct apply_queue_source *source, uint64_t *target);

/* True while a committed entry is missing here, or is still to be replaced. */
bool apply_queue_is_waiting(const struct apply_queue *queue);

/* True: no more entries should be added until some are applied. Those that wait then make the
 * journal wait, so that a follower stores no faster than it applies. Never while the entries on
 * disk are applied: that may take minutes, in which the journal must go on. */
bool apply_queue_is_full(const struct apply_queue *queue);

/* Lends the record at `index`. False: it is not in memory. */
bool apply_queue_record(const struct apply_queue *queue, uint64_t index, struct span *record);

/* Everything up to `index` is applied: removes it from the queue. */
void apply_queue_set_applied(struct apply_queue *queue, uint64_t index);

#endif
