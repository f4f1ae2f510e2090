/* accepted_keys.h - a cache of the certificates that this process has verified, indexed by public
 * key.
 *
 * A key can have several certificates, because processes that share the key get a renewed
 * credentials file at different times. A connection holds a reference to the certificate that it
 * presented with `hello`. The cache also keeps each key's newest certificate, and uses it for
 * connections that presented no certificate. Certificates have no date of issue, so the newest is
 * the one that expires last; if any certificate of the key is still valid, so is the newest.
 *
 * When the cache is full, it evicts the least recently used key whose certificates no connection
 * references. The client of an evicted key has to present its certificate again. This module does
 * no I/O. */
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

/* A zeroed struct is an empty cache. */
struct accepted_keys {
    /* Indexed by the first CLIENT_WRITER_SIZE bytes of the public key, and ordered from least to
     * most recently used. */
    struct hash_table table;
};

/* Frees all certificates, even if they are still referenced. */
void accepted_keys_close(struct accepted_keys *keys);

/* Adds a verified certificate. `text` is the certificate as presented, and `body` is its decoded
 * content. The caller gets a reference in `*added`, and must release it with accepted_keys_release.
 * Returns ERR_DENIED if the body cannot be read; `*reason` then points to a static error
 * message. */
MUST_USE enum err accepted_keys_add(struct accepted_keys *keys, struct span body, struct span text,
                                    struct accepted_certificate **added, const char **reason);

/* Returns the cached certificate of `key` whose text equals `text`, or NULL if there is none. The
 * caller must release the returned reference with accepted_keys_release. */
struct accepted_certificate *accepted_keys_hold(struct accepted_keys *keys,
                                                const uint8_t key[KEY_SIZE], struct span text);

/* Releases a reference to a certificate. Does nothing if `held` is NULL. */
void accepted_keys_release(struct accepted_certificate *held);

/* Returns the entry of a key, or NULL if there is none, and marks the key as recently used. The
 * entry is borrowed until the next accepted_keys_add. */
struct accepted_key *accepted_keys_find(struct accepted_keys *keys, const uint8_t key[KEY_SIZE]);

/* Finds a key by its first bytes, which identify the writer in a log entry. Does not mark the key
 * as used. */
struct accepted_key *accepted_keys_find_writer(struct accepted_keys *keys,
                                               const uint8_t writer[CLIENT_WRITER_SIZE]);

struct accepted_expiry {
    uint64_t count, first_s; /* the number of expiring keys, and their earliest expiry time or 0 */
};

/* Counts the keys whose newest certificate expires within 30 days. Only connected clients and
 * operators are counted, and revoked keys are skipped. */
struct accepted_expiry accepted_keys_expiring(const struct accepted_keys *keys,
                                              const struct revocations *revoked, uint64_t now_s);

#endif
