/* fair_queue.h - PURE: a queue of work for a shared resource, with one sub-queue (lane) per client.
 *
 * The lanes are served round-robin, and each lane may have only a limited amount of work running.
 * Within a lane, items start in the order in which they were added. The caller does any locking. */
#ifndef GATEWAY_CLUSTER_FAIR_QUEUE_H
#define GATEWAY_CLUSTER_FAIR_QUEUE_H

#include "common/hash_table.h"

struct fair_item {
    uint64_t client;
    uint64_t bytes;
    /* The item cannot start while its lane has at least `running_max` items or `bytes_max` bytes
     * running. */
    uint64_t running_max, bytes_max;
    void *owner;
};

struct fair_lane;
struct fair_charge;

/* A zeroed queue is empty. It holds no memory while it has no waiting or running items and no
 * charges (see fair_queue_charge). */
struct fair_queue {
    struct hash_table lanes;        /* by client */
    struct fair_lane *first, *last; /* the lanes whose next item may start */
    struct fair_charge *oldest, *newest;
};

void fair_queue_add(struct fair_queue *queue, const struct fair_item *item);

/* Returns true if fair_queue_start would return an item. */
bool fair_queue_is_ready(const struct fair_queue *queue);

/* Returns true if the client has an item that has not started. */
bool fair_queue_has_waiting(struct fair_queue *queue, uint64_t client);

/* Takes the next item, which counts as running until fair_queue_finish. Returns false if no item
 * may start. */
bool fair_queue_start(struct fair_queue *queue, struct fair_item *item);
void fair_queue_finish(struct fair_queue *queue, const struct fair_item *item);

/* Adds a charge to the lane of `item`, which must be running: an extra `bytes` count against the
 * lane's byte limit until fair_queue_expire is called with `until_ms` or a later time. Charges must
 * be added in the order in which they expire. */
void fair_queue_charge(struct fair_queue *queue, const struct fair_item *item, uint64_t bytes,
                       uint64_t until_ms);
void fair_queue_expire(struct fair_queue *queue, uint64_t now_ms);

#endif
