/* key_waiters.h - PURE: finds the waiters whose key or prefix matches a changed key. A second
 * set does the same for tags, with paths as the prefixes.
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

/* Calls `visit` for each owner of a waiter that matches the key, and at most once for each such
 * waiter. `visit` may remove all waiters of that owner. An empty key matches no waiter. */
void key_waiters_find(struct key_waiters *waiters, struct span key,
                      void (*visit)(void *context, void *owner), void *context);

#endif
