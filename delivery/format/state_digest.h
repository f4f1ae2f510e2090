/* state_digest.h - PURE: a digest of the keys under a prefix, which says whether they have changed.
 *
 * It covers what decides the files: names, bytes, and the marks for executable and private. Writing
 * a key again as it is therefore changes nothing. It is a sum of the hashes of the rows, so a write
 * needs only the rows that it replaces. */
#ifndef DELIVERY_FORMAT_STATE_DIGEST_H
#define DELIVERY_FORMAT_STATE_DIGEST_H

#include "common/hash.h"

/* Zeroed is the digest of no keys. */
struct state_digest {
    uint8_t sum[HASH_SIZE];
};

struct state_digests {
    struct state_digest secret; /* it would help to guess a private value */
    struct state_digest shared; /* the id of a private value stands for its bytes */
};

struct state_row {
    struct span key, data;
    uint64_t id;
    bool is_executable, is_private;
};

/* `sign` is 1 to add the row, and -1 to remove it. */
void state_digests_add(struct state_digests *digests, const struct state_row *row, int sign);

bool state_digest_equal(const struct state_digest *one, const struct state_digest *other);

#endif
