/* private_keys.h - PURE: an in-memory filter that can prove, without reading state.db, that a key's
 * value is not marked private (private_mark.h).
 *
 * The filter is a Bloom filter with one hash function. A key is added whenever a private change to
 * it is applied, and state_source.h adds the keys that were already private at startup. No key is
 * ever removed, so there are no false negatives. A false positive only costs a read of state.db.
 * The api process keeps a copy of the filter, which storage updates through FEED messages. */
#ifndef PROTOCOL_LOG_PRIVATE_KEYS_H
#define PROTOCOL_LOG_PRIVATE_KEYS_H

#include "common/hash.h"

enum { PRIVATE_KEYS_BITS = 1 << 20 };

/* A zeroed filter reports that any key may be private. */
struct private_keys {
    uint8_t *bits; /* NULL until the first key is added */
    /* The positions of the set bits, 4 bytes each, in the order in which they were set. */
    struct bytes numbers;
    bool is_complete; /* the private keys of state.db have been added */
};

static inline void private_keys_close(struct private_keys *keys)
{
    bytes_free(keys->bits);
    bytes_close(&keys->numbers);
    *keys = (struct private_keys){0};
}

static inline void private_keys_add_number(struct private_keys *keys, uint32_t number)
{
    uint32_t bit = number % PRIVATE_KEYS_BITS;
    if (keys->bits == NULL)
        keys->bits = bytes_zeroed(PRIVATE_KEYS_BITS / 8, 1);
    if ((keys->bits[bit / 8] & 1u << bit % 8) == 0)
        bytes_append(&keys->numbers, &bit, sizeof bit);
    keys->bits[bit / 8] |= (uint8_t)(1u << bit % 8);
}

static inline void private_keys_add(struct private_keys *keys, struct span key)
{
    private_keys_add_number(keys, hash_crc32c(0, key));
}

static inline bool private_keys_may_contain(const struct private_keys *keys, struct span key)
{
    if (!keys->is_complete || keys->bits == NULL)
        return !keys->is_complete;
    uint32_t bit = hash_crc32c(0, key) % PRIVATE_KEYS_BITS;
    return (keys->bits[bit / 8] & 1u << bit % 8) != 0;
}

#endif
