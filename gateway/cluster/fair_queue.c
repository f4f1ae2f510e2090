#include "gateway/cluster/fair_queue.h"

#include <assert.h>

struct fair_node {
    struct fair_item item;
    struct fair_node *next;
};

struct fair_lane {
    uint64_t client;
    uint64_t running, running_bytes;
    struct fair_node *first, *last;
    struct hash_link link;
    struct fair_lane *next_ready;
    bool is_ready;
};

struct fair_charge {
    uint64_t client, bytes, until_ms;
    struct fair_charge *next;
};

static struct fair_lane *lane_of(const struct fair_queue *queue, uint64_t client)
{
    return hash_table_find(&queue->lanes, SPAN(&client, sizeof client));
}

/* Appends a lane (the sub-queue of one client) to the list of ready lanes, if the lane's limits
 * allow its next item to start. */
static void line_up(struct fair_queue *queue, struct fair_lane *lane)
{
    if (lane->is_ready || lane->first == NULL || lane->running >= lane->first->item.running_max ||
        lane->running_bytes >= lane->first->item.bytes_max)
        return;
    lane->is_ready = true;
    lane->next_ready = NULL;
    *(queue->first != NULL ? &queue->last->next_ready : &queue->first) = lane;
    queue->last = lane;
}

static void release(struct fair_queue *queue, uint64_t client, uint64_t count, uint64_t bytes)
{
    struct fair_lane *lane = lane_of(queue, client);
    assert(lane != NULL);
    lane->running -= count;
    lane->running_bytes -= bytes;
    line_up(queue, lane);
    if (lane->running > 0 || lane->running_bytes > 0 || lane->first != NULL)
        return;
    hash_table_remove(&queue->lanes, &lane->link);
    bytes_free(lane);
}

void fair_queue_add(struct fair_queue *queue, const struct fair_item *item)
{
    struct fair_lane *lane = lane_of(queue, item->client);
    if (lane == NULL) {
        lane = bytes_zeroed(1, sizeof *lane);
        lane->client = item->client;
        hash_table_add(&queue->lanes, &lane->link, SPAN(&lane->client, sizeof lane->client), lane);
    }
    struct fair_node *node = bytes_zeroed(1, sizeof *node);
    node->item = *item;
    *(lane->first != NULL ? &lane->last->next : &lane->first) = node;
    lane->last = node;
    line_up(queue, lane);
}

bool fair_queue_is_ready(const struct fair_queue *queue)
{
    return queue->first != NULL;
}

bool fair_queue_has_waiting(struct fair_queue *queue, uint64_t client)
{
    const struct fair_lane *lane = lane_of(queue, client);
    return lane != NULL && lane->first != NULL;
}

bool fair_queue_start(struct fair_queue *queue, struct fair_item *item)
{
    struct fair_lane *lane = queue->first;
    if (lane == NULL)
        return false;
    struct fair_node *node = lane->first;
    *item = node->item;
    lane->first = node->next;
    bytes_free(node);
    lane->running++;
    lane->running_bytes += item->bytes;
    queue->first = lane->next_ready;
    lane->is_ready = false;
    line_up(queue, lane);
    return true;
}

void fair_queue_finish(struct fair_queue *queue, const struct fair_item *item)
{
    release(queue, item->client, 1, item->bytes);
}

void fair_queue_charge(struct fair_queue *queue, const struct fair_item *item, uint64_t bytes,
                       uint64_t until_ms)
{
    struct fair_lane *lane = lane_of(queue, item->client);
    assert(lane != NULL);
    assert(bytes > 0);
    struct fair_charge *charge = bytes_zeroed(1, sizeof *charge);
    *charge = (struct fair_charge){item->client, bytes, until_ms, NULL};
    *(queue->oldest != NULL ? &queue->newest->next : &queue->oldest) = charge;
    queue->newest = charge;
    lane->running_bytes += bytes;
}

void fair_queue_expire(struct fair_queue *queue, uint64_t now_ms)
{
    while (queue->oldest != NULL && queue->oldest->until_ms <= now_ms) {
        struct fair_charge *charge = queue->oldest;
        queue->oldest = charge->next;
        release(queue, charge->client, 0, charge->bytes);
        bytes_free(charge);
    }
}
