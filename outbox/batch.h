/* batch.h - chooses the outbox rows for the next put (one atomic write to the log).
 *
 * A batch consists of whole transactions, ordered by the id of their last outbox row. This
 * preserves the order of updates: if transaction B updates an application row after transaction A,
 * then B also inserts into the outbox after A. A transaction is split only if it is too large for
 * one put. This module does not access the database; the caller supplies the rows. */
#ifndef OUTBOX_BATCH_H
#define OUTBOX_BATCH_H

#include <stdbool.h>
#include <stdint.h>

enum {
    BATCH_ROWS_MAX = 1024,
    BATCH_BYTES_MAX = (4 << 20) - 64,
    BATCH_ROW_BYTES = 320, /* encoding overhead per change, for the names and sizes of its fields */
};

struct batch_row {
    uint64_t id, xid;
    /* The highest row id of the transaction, including rows that the caller did not pass to this
     * module. */
    uint64_t last_id;
    uint64_t bytes; /* the size of the row's strings and data */
    bool is_repair; /* its transaction gets a put of its own, because it may be dropped */
};

struct batch {
    uint64_t ids[BATCH_ROWS_MAX]; /* the row ids, in the order of the put */
    uint32_t count, transactions;
    /* The xid of a transaction whose remaining rows follow in later puts, or 0. */
    uint64_t unfinished;
};

/* Fills `batch` from the first rows of the outbox, which must be sorted by id. Takes at most
 * `transactions_max` transactions. Returns 0, unless the leading rows that fit into one put contain
 * no complete transaction.
 *
 * In that case, leaves the batch empty and returns an xid: among the transactions of those rows,
 * the one with the lowest `last_id`. The caller must first send any transactions that end earlier,
 * and then use batch_take_alone for the returned transaction. */
uint64_t batch_choose(const struct batch_row *rows, uint32_t count, uint32_t transactions_max,
                      struct batch *batch);

/* Fills `batch` with as many rows of a single transaction as fit into one put. */
void batch_take_alone(const struct batch_row *rows, uint32_t count, struct batch *batch);

#endif
