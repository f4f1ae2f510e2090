#include "api/core/write_queues.h"

#include <assert.h>

static void add_name(struct write_queues *queues, struct write_queue *queue,
                     struct write_queue_name *name, uint64_t connection)
{
    *name = (struct write_queue_name){.connection = connection, .queue = queue};
    hash_table_add(&queues->names, &name->link, SPAN(&name->connection, sizeof connection), name);
}

static void remove_name(struct write_queues *queues, struct write_queue_name *name)
{
    if (name->queue != NULL)
        hash_table_remove(&queues->names, &name->link);
    name->queue = NULL;
}

static void link_write(struct write_queues *queues, struct write_queue *queue,
                       struct queued_write *queued)
{
    queued->queue = queue;
    queued->previous = queue->last;
    queued->next = NULL;
    *(queue->last != NULL ? &queue->last->next : &queue->first) = queued;
    queue->last = queued;
    queue->inheriting += queued->inherits;
    queue->deleting += queued->write->inherits_tags;
    queue->untimed += queued->write->deadline_ms == 0;
    queue->in_flight += queued->in_flight;
    write_queues_set_ready(queues, queue);
}

static void unlink_write(struct queued_write *queued)
{
    struct write_queue *queue = queued->queue;
    *(queued->previous != NULL ? &queued->previous->next : &queue->first) = queued->next;
    *(queued->next != NULL ? &queued->next->previous : &queue->last) = queued->previous;
    queue->inheriting -= queued->inherits;
    queue->deleting -= queued->write->inherits_tags;
    queue->untimed -= queued->write->deadline_ms == 0;
    queue->in_flight -= queued->in_flight;
    queue->lookup = 0;
}

static void set_inheriting(struct queued_write *queued)
{
    queued->queue->inheriting += !queued->inherits;
    queued->inherits = true;
}

static struct write_queue *add_queue(struct write_queues *queues, uint64_t connection)
{
    struct write_queue *queue = bytes_zeroed(1, sizeof *queue);
    queue->window = WRITE_QUEUE_WINDOW_MAX;
    add_name(queues, queue, &queue->names[0], connection);
    return queue;
}

/* Adds a queue without a connection. It is registered under a number that no connection has, so
 * that the replies to its lookups can find it. */
static struct write_queue *add_unnamed_queue(struct write_queues *queues)
{
    return add_queue(queues, ++queues->ticket | UINT64_C(1) << 63);
}

void write_queues_close(struct write_queues *queues)
{
    write_queues_set_all_ready(queues);
    while (queues->ready != NULL) {
        while (queues->ready->first != NULL)
            write_queues_release(queues, queues->ready->first);
        write_queues_remove(queues, write_queues_take_ready(queues));
    }
}

struct write_queue *write_queues_find(const struct write_queues *queues, uint64_t connection)
{
    const struct write_queue_name *name =
        hash_table_find(&queues->names, SPAN(&connection, sizeof connection));
    return name != NULL ? name->queue : NULL;
}

struct write_queue *write_queues_add(struct write_queues *queues, uint64_t connection,
                                     const struct pending_writes *writes,
                                     const struct pending_write *newest)
{
    struct write_queue *queue = add_queue(queues, connection);
    if (writes->table.count == queues->writes + 1)
        return queue; /* all older writes are in other queues */
    for (struct pending_write *at = hash_table_oldest(&writes->table); at != newest;
         at = hash_table_newer(&at->link)) {
        if (at->connection != connection || at->queued != NULL)
            continue;
        write_queues_append(queues, queue, at, false);
        write_queues_set_sent(queues, at->queued);
    }
    return queue;
}

void write_queues_remove(struct write_queues *queues, struct write_queue *queue)
{
    assert(queue->first == NULL);
    assert(!queue->is_ready);
    for (size_t i = 0; i < COUNT_OF(queue->names); i++)
        remove_name(queues, &queue->names[i]);
    if (queue->side != NULL)
        queue->side->main = NULL;
    if (queue->main != NULL) {
        queue->main->side = NULL;
        write_queues_set_ready(queues, queue->main);
    }
    bytes_free(queue);
}

void write_queues_share(struct write_queues *queues, struct write_queue *queue, uint64_t connection)
{
    if (queue->is_solo || write_queues_find(queues, connection) != NULL)
        return;
    if (queue->main != NULL)
        queue = queue->main;
    remove_name(queues, &queue->names[1]);
    add_name(queues, queue, &queue->names[1], connection);
}

void write_queues_append(struct write_queues *queues, struct write_queue *queue,
                         struct pending_write *write, bool inherits)
{
    struct queued_write *queued = write->queued = bytes_zeroed(1, sizeof *queued);
    *queued =
        (struct queued_write){.write = write, .ticket = ++queues->ticket, .inherits = inherits};
    queues->writes++;
    link_write(queues, queue, queued);
}

void write_queues_set_aside(struct write_queues *queues, struct write_queue *queue)
{
    struct queued_write *queued = queue->first;
    assert(queue->main == NULL);
    if (queue->side == NULL) {
        queue->side = add_unnamed_queue(queues);
        queue->side->main = queue;
    }
    if (queue->side->refused == 0)
        queue->side->refused = queue->refused;
    unlink_write(queued);
    link_write(queues, queue->side, queued);
}

void write_queues_set_solo(struct write_queues *queues, struct pending_write *write)
{
    struct write_queue *queue = add_unnamed_queue(queues);
    queue->is_solo = true;
    if (write->queued == NULL) {
        write_queues_append(queues, queue, write, true);
        return;
    }
    assert(!write->queued->in_flight);
    write_queues_set_ready(queues, write->queued->queue);
    unlink_write(write->queued);
    link_write(queues, queue, write->queued);
}

void write_queues_release(struct write_queues *queues, struct queued_write *queued)
{
    write_queues_set_waiting(queues, queued);
    unlink_write(queued);
    queues->writes--;
    queued->write->queued = NULL;
    bytes_close(&queued->inherited);
    bytes_free(queued);
}

void write_queues_set_sent(struct write_queues *queues, struct queued_write *queued)
{
    assert(!queued->in_flight);
    queued->in_flight = true;
    queued->is_optimistic = false;
    queued->queue->in_flight++;
    queues->proposal_bytes += queued->proposal.size;
}

void write_queues_set_waiting(struct write_queues *queues, struct queued_write *queued)
{
    if (queued->in_flight) {
        queued->queue->in_flight--;
        queues->proposal_bytes -= queued->proposal.size;
    }
    queued->in_flight = false;
    bytes_close(&queued->proposal);
    write_queues_set_ready(queues, queued->queue);
}

void write_queues_finish(struct write_queues *queues, struct pending_write *write, enum err err)
{
    struct queued_write *queued = write->queued;
    if (queued == NULL)
        return;
    struct write_queue *queue = queued->queue;
    bool is_sent_again = err != ERR_NONE && err_retryable(err);
    if (is_sent_again && (queue->refused == 0 || queued->ticket < queue->refused))
        queue->refused = queued->ticket;
    write_queues_release(queues, queued);
}

void write_queues_set_stale(struct write_queues *queues, struct pending_write *write,
                            uint64_t ticket)
{
    if (write->queued == NULL || write->queued->ticket != ticket)
        return;
    if (write->keeps_marks)
        set_inheriting(write->queued);
    write->copies -= write->copies > 0;
    /* Propose only one write in the next batch. All writes that follow a stale write in a batch
     * also have no effect, and each wastes a log entry. */
    write->queued->queue->window = 1;
    write_queues_set_waiting(queues, write->queued);
}

void write_queues_require_lookup(struct write_queues *queues, struct pending_write *write)
{
    if (!write->keeps_marks || (write->queued != NULL && write->queued->proposal.size > 0))
        return;
    if (write->queued == NULL)
        write_queues_set_solo(queues, write);
    set_inheriting(write->queued);
    write_queues_set_waiting(queues, write->queued);
}

void write_queues_restart(struct write_queues *queues, const struct pending_writes *writes)
{
    for (struct pending_write *at = hash_table_oldest(&writes->table); at != NULL;
         at = hash_table_newer(&at->link)) {
        write_queues_require_lookup(queues, at);
        if (at->queued == NULL)
            continue;
        at->queued->queue->lookup = 0;
        if (at->queued->proposal.size > 0)
            write_queues_set_waiting(queues, at->queued);
    }
    write_queues_set_all_ready(queues);
}

void write_queues_set_ready(struct write_queues *queues, struct write_queue *queue)
{
    if (queue->is_ready)
        return;
    queue->is_ready = true;
    queue->next_ready = queues->ready;
    queues->ready = queue;
}

void write_queues_set_all_ready(struct write_queues *queues)
{
    const struct write_queue_name *name = hash_table_oldest(&queues->names);
    for (; name != NULL; name = hash_table_newer(&name->link))
        write_queues_set_ready(queues, name->queue);
}

struct write_queue *write_queues_take_ready(struct write_queues *queues)
{
    struct write_queue *queue = queues->ready;
    if (queue != NULL) {
        queues->ready = queue->next_ready;
        queue->is_ready = false;
    }
    return queue;
}
