/* journal_batch.h - records that wait to be written to the journal: checked, in order, complete.
 *
 * When the batch is written is decided in journal_thread.h. */
#ifndef STORAGE_JOURNAL_BATCH_H
#define STORAGE_JOURNAL_BATCH_H

#include "storage/log/journal.h"

struct journal_batch {
    struct bytes records;
    uint64_t first, last;    /* their indexes; undefined while the batch is empty */
    uint8_t hash[HASH_SIZE]; /* of the last record */
};

/* Removes all records, and frees a large buffer. */
void journal_batch_clear(struct journal_batch *batch);
void journal_batch_close(struct journal_batch *batch);

/* Checks records and appends them. They must follow the last one of the batch, or the last one of
 * the journal if the batch is empty. Errors: journal_hash_at, journal_check. */
MUST_USE enum err journal_batch_add(struct journal_batch *batch, struct journal *journal,
                                    struct span records, struct span prev_hash);

/* Where the record with this index, which is in the batch, begins. */
size_t journal_batch_offset(const struct journal_batch *batch, uint64_t index);

/* Removes the records from index `from` on. ERR_GAP: the batch ends before it. */
MUST_USE enum err journal_batch_truncate(struct journal_batch *batch, uint64_t from);

/* Removes records of `size` bytes from the front; at least one must remain. */
void journal_batch_drop(struct journal_batch *batch, size_t size);

#endif
