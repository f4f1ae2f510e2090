#include "storage/apply/apply_queue.h"

#include "protocol/log/entry.h"

#include <assert.h>

static struct apply_queue_slot *slot_at(const struct apply_queue *queue, uint32_t slot)
{
    return &queue->ring[(queue->begin + slot) & (queue->ring_size - 1)];
}

static void grow(struct apply_queue *queue)
{
    uint32_t size = queue->ring_size ? queue->ring_size * 2 : 1024;
    struct apply_queue_slot *ring = bytes_zeroed(size, sizeof *ring);
    for (uint32_t slot = 0; slot < queue->count; slot++)
        ring[slot] = *slot_at(queue, slot);
    bytes_free(queue->ring);
    queue->ring = ring;
    queue->ring_size = size;
    queue->begin = 0;
}

static void push(struct apply_queue *queue, struct blob *blob, struct span record)
{
    if (queue->count == queue->ring_size)
        grow(queue);
    queue->count++;
    *slot_at(queue, queue->count - 1) = (struct apply_queue_slot){
        blob_acquire(blob), (uint32_t)(record.data - blob->data), (uint32_t)record.size};
    queue->bytes += record.size;
}

static void release(struct apply_queue *queue, struct apply_queue_slot *entry)
{
    queue->bytes -= entry->size;
    blob_release(entry->blob);
}

/* Removes all from `index` on. */
static void remove_from(struct apply_queue *queue, uint64_t index)
{
    while (queue->count > 0 && queue->first + queue->count > index) {
        release(queue, slot_at(queue, queue->count - 1));
        queue->count--;
    }
    if (queue->disk_last >= index)
        queue->disk_last = index - 1;
}

void apply_queue_open(struct apply_queue *queue, uint64_t last)
{
    queue->disk_last = last;
}

void apply_queue_close(struct apply_queue *queue)
{
    remove_from(queue, 1);
    bytes_free(queue->ring);
    *queue = (struct apply_queue){0};
}

uint64_t apply_queue_last(const struct apply_queue *queue)
{
    return queue->count > 0 ? queue->first + queue->count - 1 : queue->disk_last;
}

enum err apply_queue_store(struct apply_queue *queue, struct blob *records, uint64_t first)
{
    struct span rest = blob_span(records), record;
    if (first <= queue->applied || first > apply_queue_last(queue) + 1)
        return ERR_CORRUPT;
    remove_from(queue, first);
    if (queue->count == 0)
        queue->first = first;
    for (uint64_t index = first; entry_next(&rest, &record); index++) {
        if (entry_index_of(record) != index)
            return ERR_CORRUPT;
        push(queue, records, record);
    }
    return rest.size == 0 ? ERR_NONE : ERR_CORRUPT;
}

void apply_queue_commit(struct apply_queue *queue, uint64_t index, uint64_t term)
{
    if (index <= queue->applied)
        return;
    uint32_t position = queue->committed_count;
    while (position > 0 && queue->committed[position - 1].index > index)
        position--;
    bool known = position > 0 && queue->committed[position - 1].index == index &&
                 queue->committed[position - 1].term == term;
    if (known)
        return;
    if (queue->committed_count == APPLY_QUEUE_COMMITTED_MAX) {
        if (position < APPLY_QUEUE_COMMITTED_MAX)
            return; /* a newer one is known, and covers it */
        position = APPLY_QUEUE_COMMITTED_MAX - 1;
        queue->committed_count--;
    }
    memmove(&queue->committed[position + 1], &queue->committed[position],
            (queue->committed_count - position) * sizeof queue->committed[0]);
    queue->committed[position] = (struct apply_queue_committed){index, term};
    queue->committed_count++;
}

enum err apply_queue_target(struct apply_queue *queue, const struct apply_queue_source *source,
                            uint64_t *target)
{
    struct span record;
    *target = queue->applied;
    for (uint32_t slot = queue->committed_count; slot-- > 0;) {
        struct apply_queue_committed candidate = queue->committed[slot];
        uint64_t term = 0;
        if (candidate.index > apply_queue_last(queue))
            continue;
        if (apply_queue_record(queue, candidate.index, &record))
            term = entry_term_of(record);
        else
            TRY(source->term(source->owner, candidate.index, &term));
        if (term != candidate.term)
            continue;
        *target = queue->target = candidate.index;
        return ERR_NONE;
    }
    return ERR_NONE;
}

bool apply_queue_is_waiting(const struct apply_queue *queue)
{
    return queue->committed_count > 0;
}

bool apply_queue_is_full(const struct apply_queue *queue)
{
    return queue->bytes >= APPLY_QUEUE_FULL_BYTES && queue->target > queue->applied &&
           queue->first == queue->applied + 1;
}

bool apply_queue_record(const struct apply_queue *queue, uint64_t index, struct span *record)
{
    if (queue->count == 0 || index < queue->first || index >= queue->first + queue->count)
        return false;
    const struct apply_queue_slot *entry = slot_at(queue, (uint32_t)(index - queue->first));
    *record = SPAN(entry->blob->data + entry->offset, entry->size);
    return true;
}

void apply_queue_set_applied(struct apply_queue *queue, uint64_t index)
{
    uint32_t passed = 0;
    assert(index >= queue->applied && index <= apply_queue_last(queue));
    queue->applied = index;
    while (queue->count > 0 && queue->first <= index) {
        release(queue, slot_at(queue, 0));
        queue->begin = (queue->begin + 1) & (queue->ring_size - 1);
        queue->count--;
        queue->first++;
    }
    if (queue->count == 0 && queue->disk_last < index)
        queue->disk_last = index;
    while (passed < queue->committed_count && queue->committed[passed].index <= index)
        passed++;
    queue->committed_count -= passed;
    memmove(queue->committed, queue->committed + passed,
            queue->committed_count * sizeof queue->committed[0]);
}
