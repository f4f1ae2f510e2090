/* read_batch.h - collects identical reads while the first of them waits for a thread.
 *
 * A batch closes before its read begins, so the result is as fresh as if each request in the batch
 * (a member) had made its own read. Any thread may call these functions. */
#ifndef GATEWAY_CLUSTER_READ_BATCH_H
#define GATEWAY_CLUSTER_READ_BATCH_H

#include "common/hash_table.h"

#include <pthread.h>

struct read_batch_member {
    struct hash_link link;          /* used only in the first member */
    struct read_batch_member *next; /* in the order of arrival */
    struct read_batch_member *last; /* the end of the list; used only in the first member */
    void *owner;
};

/* To initialize this struct, zero it and initialize `lock`. */
struct read_batches {
    pthread_mutex_t lock;
    struct hash_table open;
};

/* Adds a member to the batch called `name`. The name is borrowed until the batch closes. Returns
 * true if the member is the first, and must start the read. Otherwise the first member takes
 * ownership of the new member. */
bool read_batch_join(struct read_batches *batches, struct read_batch_member *member,
                     struct span name);

/* Closes a batch to new members. Afterwards the caller may iterate over the members through `next`.
 * Later reads with the same name form a new batch. */
void read_batch_close(struct read_batches *batches, struct read_batch_member *first);

#endif
