#include "delivery/format/state_digest.h"

#include "common/text.h"

static void hash_row(const struct state_row *row, bool hides_data, uint8_t hash[HASH_SIZE])
{
    struct hash_state state;
    hash_begin(&state);
    hash_add_sized(&state, row->key);
    hash_add_u64(&state, (row->is_executable ? 1U : 0U) | (row->is_private ? 2U : 0U));
    if (hides_data)
        hash_add_u64(&state, row->id);
    else
        hash_add(&state, row->data);
    hash_end(&state, hash);
}

/* Adds `hash` to the digest or subtracts it, treating both as little-endian integers. */
static void add(struct state_digest *digest, const uint8_t hash[HASH_SIZE], int sign)
{
    for (int i = 0, carry = 0; i < HASH_SIZE; i++) {
        int sum = digest->sum[i] + sign * hash[i] + carry;
        digest->sum[i] = (uint8_t)sum;
        carry = (sum - digest->sum[i]) / 256;
    }
}

void state_digests_add(struct state_digests *digests, const struct state_row *row, int sign)
{
    uint8_t hash[HASH_SIZE];
    if (row->data.size == 0 && span_ends_with(row->key, SPAN_TEXT("/")))
        return; /* this key only marks a folder, and produces no file */
    hash_row(row, false, hash);
    add(&digests->secret, hash, sign);
    if (row->is_private)
        hash_row(row, true, hash);
    add(&digests->shared, hash, sign);
}

bool state_digest_equal(const struct state_digest *one, const struct state_digest *other)
{
    return memcmp(one->sum, other->sum, HASH_SIZE) == 0;
}
