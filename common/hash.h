/* hash.h - hashes and checksums: BLAKE2b, SHA-256, SipHash, CRC-32C.
 *
 * Digests of files are in digest.h. */
#ifndef COMMON_HASH_H
#define COMMON_HASH_H

#include "common/bytes.h"

enum { HASH_SIZE = 32, HASH_KEY_SIZE = 16 };

enum { HASH_BUFFER_SIZE = 256 };

/* BLAKE2b-256 (RFC 7693) of several parts, one after the other. Small parts are buffered, because
 * each call of the library has a fixed cost. */
struct hash_state {
    _Alignas(64) uint8_t opaque[384];
    uint8_t buffer[HASH_BUFFER_SIZE];
    size_t size;
};

void hash_begin(struct hash_state *state);
void hash_add(struct hash_state *state, struct span part);
void hash_add_u64(struct hash_state *state, uint64_t number);    /* 8 bytes, little-endian */
void hash_add_sized(struct hash_state *state, struct span part); /* with its length before it */
void hash_end(struct hash_state *state, uint8_t hash[HASH_SIZE]);

/* The same for a single part. */
void hash_span(struct span data, uint8_t hash[HASH_SIZE]);

/* SHA-256 of files that other programs check, too. */
struct sha256_state {
    uint64_t opaque[13];
};

void sha256_begin(struct sha256_state *state);
void sha256_add(struct sha256_state *state, struct span part);
void sha256_end(struct sha256_state *state, uint8_t hash[HASH_SIZE]);

/* SipHash-2-4. Without the key nobody can choose inputs that collide. */
uint64_t hash_keyed(const uint8_t key[HASH_KEY_SIZE], struct span part);

/* SipHash-2-4 with a fixed key, to distinguish the bodies of one txid. A client that makes two of
 * its bodies collide only harms itself: the second write gets the outcome of the first. */
uint64_t hash_short(struct span part);

/* CRC-32C (Castagnoli). `crc` is 0, or the result for the bytes before these. */
uint32_t hash_crc32c(uint32_t crc, struct span part);
/* The same without special instructions, as on all processors other than x86-64. */
uint32_t hash_crc32c_portable(uint32_t crc, struct span part);

#endif
