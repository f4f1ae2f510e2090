/* write_queues.h - PURE: the pending writes of connections that have sent a deletion without tags.
 *
 * A deletion without tags inherits the current tags of its key. It waits while storage looks up
 * those tags (the "lookup"), and is proposed again if they change before it is applied. To preserve
 * their order, all writes of the connection go through its main queue until no such deletion is
 * left.
 *
 * Writes that wait for a validator move to a side queue, so that they do not block other writes. A
 * write is "unordered" if its client allows it to be reordered. An unordered write that needs a
 * lookup only to keep its keys private (private_mark.h) gets a "solo" queue of its own, so that it
 * blocks no other write.
 *
 * A queue's writes are proposed in batches ("rounds"), which deletions.c schedules. A proposal is
 * "stale" if it cannot take effect when it is applied, for example because the looked-up tags have
 * changed. */
#ifndef API_CORE_WRITE_QUEUES_H
#define API_CORE_WRITE_QUEUES_H

#include "api/core/pending_writes.h"

enum { WRITE_QUEUE_WINDOW_MAX = 1024 };

struct queued_write {
    struct pending_write *write;
    struct write_queue *queue;
    struct queued_write *previous, *next;
    uint64_t ticket; /* the write's id; later writes have higher tickets */
    bool inherits;   /* the write needs a lookup, as a deletion without tags does */
    /* The write is unordered, and needs a lookup only to keep its keys private (private_mark.h). */
    bool needs_no_order;
    bool is_retry;   /* the client has sent this write before */
    bool is_resumed; /* it is among the retries that start its round (deletions.c) */
    /* The write was created (`born`) before a write that precedes it in the queue. This happens
     * when a client resends a write that it had saved. */
    bool is_old;
    bool is_optimistic; /* the write was never proposed, and may be proposed without a lookup */
    bool is_validated;  /* a validator applies to the last proposal, including its inherited tags */
    bool in_flight;     /* the write was proposed, and has not been reported as stale */
    /* The rewritten record in flight; empty if the client's record is proposed unchanged. */
    struct bytes proposal;
    /* The deletions that were charged to per-tag rate limits for the tags that they inherited,
     * encoded as a put body. They are kept so that the charge can be refunded. */
    struct bytes inherited;
};

/* An entry in the hash table that maps connections to their queues. */
struct write_queue_name {
    struct hash_link link;
    uint64_t connection;
    struct write_queue *queue; /* NULL if this entry is unused */
};

struct write_queue {
    /* names[0] is the queue's own connection. names[1], if used, is another connection on which the
     * client has resent a write that is in this queue. */
    struct write_queue_name names[2];
    struct queued_write *first, *last;
    /* Number of writes with `inherits` set, and with `in_flight` set. */
    uint32_t inheriting, in_flight;
    uint32_t deleting; /* number of queued writes that inherit tags */
    uint32_t untimed;  /* number of queued writes without a deadline */
    uint32_t window;   /* maximum number of writes in the next round */
    uint32_t round;    /* number of writes that the current lookup covers */
    /* Ticket and send time of the lookup in flight. `lookup` is 0 if there is no such lookup. */
    uint64_t lookup, lookup_ms;
    uint64_t born; /* latest creation time among the queue's writes */
    /* Ticket of the earliest write that failed with a retryable error; 0 if there is none. */
    uint64_t refused;
    struct write_queue *side, *main; /* a main queue and its side queue point to each other */
    bool is_solo; /* the queue has a single write, and belongs to no connection */
    bool is_ready;
    struct write_queue *next_ready;
};

/* A zeroed struct contains no queues. Before use, set `ticket` to a random number below 2^63. */
struct write_queues {
    struct hash_table names;
    /* The "ready list" of queues that need processing, because they have changed since
     * write_queues_take_ready last returned them. */
    struct write_queue *ready;
    uint32_t writes;
    size_t proposal_bytes;
    uint64_t ticket;
};

void write_queues_close(struct write_queues *queues);

/* Returns the queue of a connection, or NULL. */
struct write_queue *write_queues_find(const struct write_queues *queues, uint64_t connection);

/* Creates the queue of a connection that has none. The connection's pending writes that are older
 * than `newest` are added to the queue, and marked as in flight. */
struct write_queue *write_queues_add(struct write_queues *queues, uint64_t connection,
                                     const struct pending_writes *writes,
                                     const struct pending_write *newest);

/* Frees a queue that is empty and not on the ready list. */
void write_queues_remove(struct write_queues *queues, struct write_queue *queue);

/* Makes another connection use this queue too, unless that connection already has a queue. */
void write_queues_share(struct write_queues *queues, struct write_queue *queue,
                        uint64_t connection);

/* Appends a write that is not in flight, and sets write->queued. */
void write_queues_append(struct write_queues *queues, struct write_queue *queue,
                         struct pending_write *write, bool inherits);

/* Moves the first write of a main queue to the end of its side queue, which is created if needed.
 */
void write_queues_set_aside(struct write_queues *queues, struct write_queue *queue);

/* Moves a write that is not in flight to a new solo queue. The write need not be in a queue yet. */
void write_queues_set_solo(struct write_queues *queues, struct pending_write *write);

/* Takes a write out of its queue, and frees `queued`. A lookup in flight is cancelled. */
void write_queues_release(struct write_queues *queues, struct queued_write *queued);

/* write_queues_set_sent marks a write as in flight; set queued->proposal first if the write was
 * rewritten. write_queues_set_waiting marks the write as not in flight, and frees its proposal. */
void write_queues_set_sent(struct write_queues *queues, struct queued_write *queued);
void write_queues_set_waiting(struct write_queues *queues, struct queued_write *queued);

/* Takes a finished write out of its queue, if it is in one. Call this before any pending write is
 * removed. `err` is the error that was sent to its client, or ERR_NONE. */
void write_queues_finish(struct write_queues *queues, struct pending_write *write, enum err err);

/* Marks a write whose proposal was stale as waiting, so that it is proposed again. Does nothing if
 * `ticket` is not the write's ticket, which happens if another node proposed the same write. */
void write_queues_set_stale(struct write_queues *queues, struct pending_write *write,
                            uint64_t ticket);

/* Makes a write wait for a lookup if it must keep its keys private (`keeps_marks`). The write may
 * already have been proposed without a lookup, but that proposal may be stale. */
void write_queues_require_lookup(struct write_queues *queues, struct pending_write *write);

/* Makes the queues repeat their lookups after a restart of storage, in which lookups and reports of
 * stale writes may have been lost. */
void write_queues_restart(struct write_queues *queues, const struct pending_writes *writes);

void write_queues_set_ready(struct write_queues *queues, struct write_queue *queue);
void write_queues_set_all_ready(struct write_queues *queues);

/* Removes a queue from the ready list and returns it, or returns NULL if the list is empty. */
struct write_queue *write_queues_take_ready(struct write_queues *queues);

#endif
