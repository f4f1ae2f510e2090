/* ticket_queue.h - PURE: a FIFO queue of the tickets (ids) of waiting reads. */
#ifndef API_CORE_TICKET_QUEUE_H
#define API_CORE_TICKET_QUEUE_H

#include "common/bytes.h"

/* A zeroed struct is an empty queue. */
struct ticket_queue {
    struct bytes tickets;
    size_t taken; /* number of bytes already consumed at the start of `tickets` */
};

static inline bool ticket_queue_is_empty(const struct ticket_queue *queue)
{
    return queue->tickets.size == 0;
}

static inline void ticket_queue_add(struct ticket_queue *queue, uint64_t ticket)
{
    bytes_append(&queue->tickets, &ticket, sizeof ticket);
}

/* Removes and returns the oldest ticket. The queue must not be empty. */
static inline uint64_t ticket_queue_take(struct ticket_queue *queue)
{
    uint64_t ticket = load_u64(queue->tickets.data + queue->taken);
    queue->taken += sizeof ticket;
    bytes_drop(&queue->tickets, &queue->taken);
    return ticket;
}

static inline void ticket_queue_close(struct ticket_queue *queue)
{
    bytes_close(&queue->tickets);
    queue->taken = 0;
}

#endif
