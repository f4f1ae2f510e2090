/* key_waiters.h - PURE: finds the waiters whose key or prefix matches a changed key.
 *
 * The time of a search depends on the length of the key, not on the number of other waiters. */
#ifndef GATEWAY_CLUSTER_KEY_WAITERS_H
#define GATEWAY_CLUSTER_KEY_WAITERS_H

#include "common/hash_table.h"
#include "protocol/log/change.h"
#include "protocol/log/key_filter.h"

struct key_waiter {
    struct hash_link link;
    uint32_t crc;             /* CRC of the filter's text; the key in the hash table */
    struct key_filter filter; /* its text is borrowed */
    void *owner;
};

/* A zeroed struct is an empty set. */
struct key_waiters {
    struct hash_table table;
    uint32_t with_size[CHANGE_KEY_MAX + 1]; /* the number of waiters by length of filter text */
};

void key_waiters_add(struct key_waiters *waiters, struct key_waiter *waiter);
void key_waiters_remove(struct key_waiters *waiters, struct key_waiter *waiter);

/* Calls `visit` once for each waiter that matches the key. `visit` may remove that waiter. An empty
 * key matches no waiter. */
void key_waiters_find(struct key_waiters *waiters, struct span key,
                      void (*visit)(void *context, void *owner), void *context);

#endif
