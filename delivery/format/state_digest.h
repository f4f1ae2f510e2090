/* state_digest.h - PURE: a digest of the keys under a prefix, used to detect whether the keys have
 * changed.
 *
 * The digest covers everything that determines the files: names, contents, and the executable and
 * private flags. Rewriting a key with the same value therefore does not change the digest. The
 * digest is the sum of the rows' hashes, so it can be updated from just the old and new rows of a
 * write. */
#ifndef DELIVERY_FORMAT_STATE_DIGEST_H
#define DELIVERY_FORMAT_STATE_DIGEST_H

#include "common/hash.h"

/* A zeroed struct is the digest of an empty prefix. */
struct state_digest {
    uint8_t sum[HASH_SIZE];
};

struct state_digests {
    /* Covers the data of private values. Keep this digest secret, because it would help an attacker
     * to guess the private values. */
    struct state_digest secret;
    /* Covers the change id of each private value instead of its data, so this digest may be
     * shared. */
    struct state_digest shared;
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
