/* accepted_keys.h - a cache of the certificates that this process has verified, indexed by public
 * key.
 *
 * A key can have several certificates, because processes that share it get a renewed credentials
 * file at different times. A connection holds a reference to the certificate that it presented with
 * `hello`. The key keeps its newest certificate for connections that presented none. Certificates
 * have no date of issue, so the newest is the one that expires last; if any certificate of the key
 * is still valid, so is the newest.
 *
 * The table is bounded: of the keys that no connection holds, the least recently used one is
 * removed first, and its client presents the certificate again. Pure. */
#ifndef API_CORE_ACCEPTED_KEYS_H
#define API_CORE_ACCEPTED_KEYS_H

#include "api/core/quota.h"
#include "common/hash_table.h"
#include "protocol/log/certificate.h"
#include "protocol/tables/revocations.h"

enum { ACCEPTED_KEYS_MAX = 16384 };

struct accepted_certificate {
    struct certificate certificate; /* its spans point into `body` */
    struct bytes body;
    struct bytes text; /* the text as presented, so that the same text is not verified twice */
    uint32_t holders;
    struct accepted_key *key;
    struct accepted_certificate *next;
};

struct accepted_key {
    /* The key's newest certificate. Its `next` list has the older certificates that are still
     * referenced. */
    struct accepted_certificate *newest;
    struct quota_bucket bucket; /* shared by all certificates of the key */
    uint8_t key[KEY_SIZE];
    struct hash_link link;
};

/* Zeroed is empty. */
struct accepted_keys {
    /* Indexed by the first CLIENT_WRITER_SIZE bytes of the public key, and ordered from least to
     * most recently used. */
    struct hash_table table;
};

/* Frees all certificates, including those that are held. */
void accepted_keys_close(struct accepted_keys *keys);

/* Adds a certificate whose `text` was verified and contains `body`. The caller holds `*added` until
 * accepted_keys_release. Returns ERR_DENIED if the body cannot be read; `*reason` then points to a
 * static error message. */
MUST_USE enum err accepted_keys_add(struct accepted_keys *keys, struct span body, struct span text,
                                    struct accepted_certificate **added, const char **reason);

/* Returns the certificate of `key` with this text, which the caller holds until
 * accepted_keys_release, or NULL if it is not in the table. */
struct accepted_certificate *accepted_keys_hold(struct accepted_keys *keys,
                                                const uint8_t key[KEY_SIZE], struct span text);

/* Does nothing if `held` is NULL. */
void accepted_keys_release(struct accepted_certificate *held);

/* Returns the entry of a key and marks it as used, or NULL if there is none. The entry is borrowed
 * until the next accepted_keys_add. */
struct accepted_key *accepted_keys_find(struct accepted_keys *keys, const uint8_t key[KEY_SIZE]);

/* Finds a key by its first bytes, which identify the writer in a log entry. Does not mark the key
 * as used. */
struct accepted_key *accepted_keys_find_writer(struct accepted_keys *keys,
                                               const uint8_t writer[CLIENT_WRITER_SIZE]);

struct accepted_expiry {
    uint64_t count, first_s; /* the number of expiring keys, and their earliest expiry time or 0 */
};

/* Counts the keys of connected clients and operators that are not revoked, and whose newest
 * certificate expires within 30 days. */
struct accepted_expiry accepted_keys_expiring(const struct accepted_keys *keys,
                                              const struct revocations *revoked, uint64_t now_s);

#endif
