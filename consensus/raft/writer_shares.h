/* writer_shares.h - PURE: divides one of the leader's tables of waiting writes among the writers.
 *
 * Writes reach such a table through all nodes, so the per-client limits of a single node cannot
 * keep one writer from filling it. A writer may add a record only while it uses less space than
 * remains free, counted both in records and in bytes. One writer therefore gets half of the table,
 * two get a third each, and there is always room for another writer (the dynamic threshold of
 * Choudhury and Hahne). Writers without a public key count as a single writer. The accounting is
 * local to the leader, and is not replicated. */
#ifndef CONSENSUS_RAFT_WRITER_SHARES_H
#define CONSENSUS_RAFT_WRITER_SHARES_H

#include "common/bytes.h"

/* A zeroed struct is empty. */
struct writer_shares {
    struct bytes rows; /* one row for each writer that has records in the table */
    size_t count, bytes;
};

/* Charges a record to its writer, in a table that holds at most `count_max` records and `bytes_max`
 * bytes. Returns false if the writer has used up its share. */
bool writer_shares_add(struct writer_shares *shares, struct span record, size_t count_max,
                       size_t bytes_max);
void writer_shares_remove(struct writer_shares *shares, struct span record);
void writer_shares_close(struct writer_shares *shares);

#endif
