#include "gateway/http/keep_alive.h"

#include <stddef.h>

enum { RESTARTS = 5, INTERVAL_MS = (KEEP_ALIVE_MS - 1000 * KEEP_ALIVE_TIMEOUT_S) / RESTARTS };

_Static_assert(INTERVAL_MS + 10000 < 1000 * KEEP_ALIVE_TIMEOUT_S, "a restart may be late");

/* Appends an item. All items have the same interval, so the queue stays sorted by due_ms. */
static void append(struct keep_alive *queue, struct keep_alive_item *item, uint64_t now_ms,
                   uint32_t restarts)
{
    item->due_ms = now_ms + INTERVAL_MS;
    item->restarts_left = restarts;
    item->earlier = queue->last;
    item->later = NULL;
    *(queue->last != NULL ? &queue->last->later : &queue->first) = item;
    queue->last = item;
}

void keep_alive_add(struct keep_alive *queue, struct keep_alive_item *item, uint64_t now_ms)
{
    keep_alive_remove(queue, item);
    append(queue, item, now_ms, RESTARTS);
}

void keep_alive_remove(struct keep_alive *queue, struct keep_alive_item *item)
{
    if (item->restarts_left == 0)
        return;
    *(item->earlier != NULL ? &item->earlier->later : &queue->first) = item->later;
    *(item->later != NULL ? &item->later->earlier : &queue->last) = item->earlier;
    item->restarts_left = 0;
}

void *keep_alive_next(struct keep_alive *queue, uint64_t now_ms)
{
    struct keep_alive_item *item = queue->first;
    if (item == NULL || now_ms < item->due_ms)
        return NULL;
    uint32_t restarts = item->restarts_left - 1;
    keep_alive_remove(queue, item);
    if (restarts > 0)
        append(queue, item, now_ms, restarts);
    return item->connection;
}
