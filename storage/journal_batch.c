#include "storage/journal_batch.h"

#include <assert.h>

enum { CAPACITY_KEPT = 8 << 20 };

/* Copies the hash that the record `first` must follow. */
static enum err hash_before(const struct journal_batch *batch, struct journal *journal,
                            uint64_t first, uint8_t hash[HASH_SIZE])
{
    struct span rest = bytes_span(&batch->records), record;
    if (rest.size == 0)
        return journal_hash_at(journal, first - 1, hash);
    if (first == batch->last + 1) {
        memcpy(hash, batch->hash, HASH_SIZE);
        return ERR_NONE;
    }
    while (entry_next(&rest, &record))
        memcpy(hash, entry_hash_of(record), HASH_SIZE);
    return entry_index_of(record) + 1 == first ? ERR_NONE : ERR_GAP;
}

void journal_batch_clear(struct journal_batch *batch)
{
    if (batch->records.capacity > CAPACITY_KEPT)
        bytes_close(&batch->records);
    bytes_clear(&batch->records);
}

void journal_batch_close(struct journal_batch *batch)
{
    bytes_close(&batch->records);
    *batch = (struct journal_batch){0};
}

enum err journal_batch_add(struct journal_batch *batch, struct journal *journal,
                           struct span records, struct span prev_hash)
{
    uint64_t first = entry_index_of(records), last;
    uint8_t hash[HASH_SIZE];
    TRY(hash_before(batch, journal, first, hash));
    TRY(journal_check(records, prev_hash, first, journal->ballot->term, hash, &last));
    if (batch->records.size == 0)
        batch->first = first;
    bytes_append_span(&batch->records, records);
    memcpy(batch->hash, hash, HASH_SIZE);
    batch->last = last;
    return ERR_NONE;
}

size_t journal_batch_offset(const struct journal_batch *batch, uint64_t index)
{
    struct span rest = bytes_span(&batch->records), record;
    while (entry_index_of(rest) < index)
        if (!entry_next(&rest, &record))
            assert(!"the batch has complete records, up to this index");
    return batch->records.size - rest.size;
}

enum err journal_batch_truncate(struct journal_batch *batch, uint64_t from)
{
    if (from > batch->last + 1)
        return ERR_GAP;
    if (from <= batch->first)
        journal_batch_clear(batch);
    else if (from <= batch->last)
        batch->records.size = journal_batch_offset(batch, from);
    return ERR_NONE;
}

void journal_batch_drop(struct journal_batch *batch, size_t size)
{
    struct bytes *records = &batch->records;
    assert(size < records->size);
    memmove(records->data, records->data + size, records->size - size);
    records->size -= size;
    batch->first = entry_index_of(bytes_span(records));
}
