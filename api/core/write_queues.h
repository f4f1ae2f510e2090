/* write_queues.h - PURE: the pending writes of connections that have sent a deletion without tags.
 *
 * Such a deletion waits for a lookup of its key's tags, and may have to be proposed again with
 * other tags. To keep the order, all writes of its connection go through a queue until no such
 * deletion is left. Writes that wait for a validator move to a side queue, so that they do not
 * block other writes. An unordered write that needs a lookup gets a "solo" queue of its own, so
 * that it blocks no other write. A queue's writes are proposed in batches ("rounds"), which
 * deletions.c schedules. A proposal is "stale" if it cannot take effect when it is applied, for
 * example because the looked-up tags have changed. */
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
    bool is_retry; /* the client has sent this write before */
    /* The write was created (`born`) before a write that precedes it in the queue. This happens
     * when a client resends a write that it had saved. */
    bool is_old;
    bool is_optimistic; /* the write was never proposed, and may be proposed without a lookup */
    bool is_validated;  /* a validator applies to the last proposal, including its inherited tags */
    bool in_flight;     /* the write was proposed, and has not been reported as stale */
    /* The rewritten record in flight; empty if the client's record is proposed unchanged. */
    struct bytes proposal;
    /* An encoded body with the deletions whose inherited tags were charged to per-tag rate
     * limits. */
    struct bytes inherited;
};

/* An entry of the table of connections. */
struct write_queue_name {
    struct hash_link link;
    uint64_t connection;
    struct write_queue *queue; /* NULL: unused */
};

struct write_queue {
    /* The queue's own connection, and another connection that has resent its writes. */
    struct write_queue_name names[2];
    struct queued_write *first, *last;
    /* Number of writes with `inherits` set, and with `in_flight` set. */
    uint32_t inheriting, in_flight;
    uint32_t deleting;          /* number of its writes that inherit tags */
    uint32_t untimed;           /* number of its writes without a deadline */
    uint32_t window;            /* maximum number of writes in the next round */
    uint32_t round;             /* number of writes that the lookup is for */
    uint64_t lookup, lookup_ms; /* ticket and time of the lookup in flight; ticket 0: none */
    uint64_t born;              /* the latest `born` time among the queue's writes */
    uint64_t refused; /* ticket of the first write that its client has to send again; 0: none */
    struct write_queue *side, *main; /* a main queue and its side queue point to each other */
    bool is_solo; /* the queue has a single write, and belongs to no connection */
    bool is_ready;
    struct write_queue *next_ready;
};

/* Zeroed is empty. Set `ticket` to a random number below 2^63. */
struct write_queues {
    struct hash_table names;
    struct write_queue *ready; /* list of the queues that have changed since they were last taken */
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

/* Frees a queue that is empty and not ready. */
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

/* Moves a write that is not in flight to a new solo queue, from any queue that it is in. */
void write_queues_set_solo(struct write_queues *queues, struct pending_write *write);

/* Takes a write out of its queue, and frees `queued`. A lookup in flight is cancelled. */
void write_queues_release(struct write_queues *queues, struct queued_write *queued);

/* These functions mark a write as in flight with queued->proposal, or as no longer in flight. */
void write_queues_set_sent(struct write_queues *queues, struct queued_write *queued);
void write_queues_set_waiting(struct write_queues *queues, struct queued_write *queued);

/* Takes a finished write out of its queue, if it is in one. Call this before any pending write is
 * removed. `err` is the error that was sent to its client, or ERR_NONE. */
void write_queues_finish(struct write_queues *queues, struct pending_write *write, enum err err);

/* Makes a write wait again after its proposal turned out to be stale when it was applied. Does
 * nothing if `ticket` does not match, as for a copy that another node proposed. */
void write_queues_set_stale(struct write_queues *queues, struct pending_write *write,
                            uint64_t ticket);

/* If the write must keep its keys private (`keeps_marks`), makes it wait for a lookup, because an
 * earlier proposal without a lookup may be stale. */
void write_queues_require_lookup(struct write_queues *queues, struct pending_write *write);

/* Makes the queues repeat their lookups after a restart of storage, in which lookups and reports of
 * stale writes may have been lost. */
void write_queues_restart(struct write_queues *queues, const struct pending_writes *writes);

void write_queues_set_ready(struct write_queues *queues, struct write_queue *queue);
void write_queues_set_all_ready(struct write_queues *queues);

/* Removes a queue from the ready list and returns it, or returns NULL if the list is empty. */
struct write_queue *write_queues_take_ready(struct write_queues *queues);

#endif
