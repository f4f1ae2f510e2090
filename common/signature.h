/* signature.h - Ed25519 signatures (RFC 8032) by libsodium.
 *
 * The callers define what is signed and what a signature authorizes. */
#ifndef COMMON_SIGNATURE_H
#define COMMON_SIGNATURE_H

#include "common/bytes.h"

enum { SIGNATURE_SIZE = 64, SIGNING_KEY_SIZE = 32 };

struct signing_keys {
    uint8_t secret[SIGNING_KEY_SIZE], public_key[SIGNING_KEY_SIZE];
};

void signing_keys_new(struct signing_keys *keys);

/* Computes the public key from the secret one. */
void signing_keys_complete(struct signing_keys *keys);

void signing_keys_close(struct signing_keys *keys); /* wipes the secret key from memory */

void signature_make(const struct signing_keys *keys, struct span text,
                    uint8_t signature[SIGNATURE_SIZE]);
bool signature_is_valid(const uint8_t public_key[SIGNING_KEY_SIZE], struct span text,
                        const uint8_t signature[SIGNATURE_SIZE]);

#endif
