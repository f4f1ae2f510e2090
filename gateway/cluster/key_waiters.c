#include "gateway/cluster/key_waiters.h"

#include "common/hash.h"

#include <assert.h>

/* The checksum of a longer prefix continues that of a shorter one, so a key is read only once. */
static struct key_waiter **bucket_of(struct key_waiters *waiters, uint32_t crc)
{
    return &waiters->buckets[crc % KEY_WAITERS_BUCKETS];
}

void key_waiters_add(struct key_waiters *waiters, struct key_waiter *waiter)
{
    assert(waiter->at == NULL);
    assert(waiter->filter.text.size <= CHANGE_KEY_MAX);
    waiter->at = bucket_of(waiters, hash_crc32c(0, waiter->filter.text));
    waiter->next = *waiter->at;
    if (waiter->next != NULL)
        waiter->next->at = &waiter->next;
    *waiter->at = waiter;
    waiters->with_size[waiter->filter.text.size]++;
    waiters->count++;
}

void key_waiters_remove(struct key_waiters *waiters, struct key_waiter *waiter)
{
    assert(waiter->at != NULL);
    *waiter->at = waiter->next;
    if (waiter->next != NULL)
        waiter->next->at = waiter->at;
    waiter->at = NULL;
    waiters->with_size[waiter->filter.text.size]--;
    waiters->count--;
}

void key_waiters_find(struct key_waiters *waiters, struct span key,
                      void (*visit)(void *context, void *owner), void *context)
{
    uint32_t crc = 0;
    size_t hashed = 0;
    if (key.size == 0 || waiters->count == 0)
        return;
    for (size_t size = 0; size <= key.size && size <= CHANGE_KEY_MAX; size++) {
        if (waiters->with_size[size] == 0)
            continue;
        crc = hash_crc32c(crc, SPAN(key.data + hashed, size - hashed));
        hashed = size;
        for (struct key_waiter *at = *bucket_of(waiters, crc), *next; at != NULL; at = next) {
            next = at->next;
            if (at->filter.text.size == size && key_filter_matches(at->filter, key))
                visit(context, at->owner);
        }
    }
}
