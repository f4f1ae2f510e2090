/* writer_shares.h - PURE: divides one of the leader's tables of waiting writes among the writers.
 *
 * All nodes feed such a table, so their limits per client cannot protect it. A writer may add to it
 * only while it holds less than is free, in records and in bytes. One writer therefore gets half of
 * the table, two get a third each, and there is always room for another (the dynamic threshold of
 * Choudhury and Hahne). Writers without a key count as one. This is not replicated state. */
#ifndef CONSENSUS_RAFT_WRITER_SHARES_H
#define CONSENSUS_RAFT_WRITER_SHARES_H

#include "common/bytes.h"

/* Zeroed is empty. */
struct writer_shares {
    struct bytes rows; /* one for each writer that holds something */
    size_t count, bytes;
};

/* Counts a record in a table of this capacity. Returns false if its writer has no room. */
bool writer_shares_add(struct writer_shares *shares, struct span record, size_t count_max,
                       size_t bytes_max);
void writer_shares_remove(struct writer_shares *shares, struct span record);
void writer_shares_close(struct writer_shares *shares);

#endif
