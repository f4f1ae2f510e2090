#include "api/core/pending_writes.h"

#include <assert.h>

void pending_writes_close(struct pending_writes *writes)
{
    while (writes->table.count > 0)
        pending_writes_remove(writes, hash_table_oldest(&writes->table));
}

struct pending_write *pending_writes_find(struct pending_writes *writes,
                                          const uint8_t txid[TXID_SIZE], uint64_t scope)
{
    struct pending_write *write = hash_table_find(&writes->table, SPAN(txid, TXID_SIZE));
    while (write != NULL && write->scope != scope)
        write = hash_table_find_next(&write->link);
    return write;
}

/* Nearly every write has one waiter, and a waiter is large. */
static void grow_waiters(struct pending_write *write)
{
    uint32_t capacity = write->waiter_capacity > 0 ? PENDING_WRITES_WAITERS_MAX : 1;
    struct write_waiter *waiters = bytes_zeroed(capacity, sizeof *waiters);
    if (write->waiter_count > 0)
        memcpy(waiters, write->waiters, write->waiter_count * sizeof *waiters);
    bytes_free(write->waiters);
    write->waiters = waiters;
    write->waiter_capacity = capacity;
}

static enum err add_waiter(struct pending_write *write, const struct write_waiter *waiter)
{
    if (write->waiter_count == PENDING_WRITES_WAITERS_MAX)
        return ERR_BUSY;
    if (write->waiter_count == write->waiter_capacity)
        grow_waiters(write);
    write->waiters[write->waiter_count++] = *waiter;
    write->connection = waiter->route.conn;
    write->until_sent = write->until_sent || waiter->until_sent;
    return ERR_NONE;
}

enum err pending_writes_add(struct pending_writes *writes, const struct entry *entry,
                            const struct write_waiter *waiter, uint64_t now_ms,
                            struct pending_write **added)
{
    *added = NULL;
    struct pending_write *write = pending_writes_find(writes, entry->txid, entry->scope);
    if (write != NULL)
        return add_waiter(write, waiter);
    if (writes->table.count == PENDING_WRITES_MAX ||
        writes->bytes + ENTRY_HEADER_SIZE + entry->body.size > PENDING_WRITES_BYTES_MAX)
        return ERR_BUSY;
    write = bytes_zeroed(1, sizeof *write);
    memcpy(write->txid, entry->txid, TXID_SIZE);
    write->scope = entry->scope;
    entry_encode(entry, &write->record);
    write->since_ms = now_ms;
    write->is_name = entry->kind == ENTRY_WRITER;
    writes->names += write->is_name;
    hash_table_add(&writes->table, &write->link, SPAN(write->txid, TXID_SIZE), write);
    writes->bytes += write->record.size;
    *added = write;
    return add_waiter(write, waiter);
}

void pending_writes_remove(struct pending_writes *writes, struct pending_write *write)
{
    assert(write->queued == NULL);
    hash_table_remove(&writes->table, &write->link);
    writes->bytes -= write->record.size;
    writes->deadlines -= write->deadline_ms != 0;
    writes->names -= write->is_name;
    usage_release(&write->slot_hold);
    usage_release(&write->bytes_hold);
    bytes_close(&write->record);
    bytes_close(&write->reason);
    bytes_free(write->waiters);
    bytes_free(write);
}

void pending_writes_set_deadline(struct pending_writes *writes, struct pending_write *write,
                                 uint64_t deadline_ms)
{
    assert(write->deadline_ms == 0 && deadline_ms != 0);
    write->deadline_ms = deadline_ms;
    writes->deadlines++;
}

static bool is_expired(const struct pending_write *write, uint64_t now_ms)
{
    if (write->deadline_ms == 0)
        return now_ms - write->since_ms >= PENDING_WRITES_KEEP_MS;
    return now_ms >= write->deadline_ms + (write->copies > 0 ? PENDING_WRITES_GRACE_MS : 0);
}

/* Without deadlines, the oldest one decides. */
struct pending_write *pending_writes_expired(struct pending_writes *writes, uint64_t now_ms)
{
    struct pending_write *write = hash_table_oldest(&writes->table);
    while (write != NULL && writes->deadlines > 0 && !is_expired(write, now_ms))
        write = hash_table_newer(&write->link);
    return write != NULL && is_expired(write, now_ms) ? write : NULL;
}
