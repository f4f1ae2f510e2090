/* collection.h - the newest change of each key: what GET and SCAN of clients read.
 *
 * Changes that are applied and not yet written to state.db are here, only the newest of each key;
 * the others are in state.db (state_keys.h). Reads see both. Changes without a key are not in the
 * collection. */
#ifndef STORAGE_KEYS_COLLECTION_H
#define STORAGE_KEYS_COLLECTION_H

#include "protocol/log/change.h"
#include "storage/index/query_timer.h"
#include "storage/state/log_values.h"
#include "storage/state/state_keys.h"
#include "storage/state/value_ref.h"
#include "common/string_table.h"

enum {
    COLLECTION_LIMIT_PRESET = 100,
    COLLECTION_LIMIT_MAX = 10000,
    COLLECTION_BYTES_MAX = 4 << 20,
    /* An outline has each value up to the first size, and any other while the page stays below the
     * second, which saves a small prefix a round trip. */
    COLLECTION_OUTLINE_VALUE_BYTES = 256,
    COLLECTION_OUTLINE_PAGE_BYTES = 32 << 10,
    COLLECTION_LOOKED_MAX = 20000, /* keys read for one page; many of them may be deleted */
    COLLECTION_READ_MAX = 8 << 20, /* bytes of their rows, and one row more */
};

struct collection_entry {
    uint64_t id;
    bool removed;
    size_t at, size;   /* its row in `rows` */
    uint64_t first_id; /* of the first change of the key in this collection */
    uint64_t ttl_s;    /* 0: it does not expire */
    uint64_t ts;       /* log time at which it expires, or at which its deletion arrived */
};

struct collection {
    struct string_table keys;
    struct collection_entry *entries; /* by the number of the key */
    uint32_t capacity;
    struct bytes rows;
    const struct collection *older; /* changes that are being written; may be NULL */
};

void collection_close(struct collection *collection);

/* Adds an applied change that has a key. With a reference, its value is not copied. Returns its
 * entry, in which the caller may set `ttl_s` and `ts`. */
struct collection_entry *collection_add(struct collection *collection, const struct change *change,
                                        uint64_t id, uint64_t ts, const uint8_t hash[HASH_SIZE],
                                        struct value_ref ref);

/* Returns the entry of a key that is in this collection, not counting `older`. */
const struct collection_entry *collection_entry_of(const struct collection *collection,
                                                   struct span key);

/* Writes everything to state.db, inside a transaction. collection_clear() follows. */
MUST_USE enum err collection_write(const struct collection *collection, struct state_keys *keys);

/* Empties it; also needed once after it was zeroed. `key` is a random number of this process. */
void collection_clear(struct collection *collection, const uint8_t key[HASH_KEY_SIZE]);

/* Exchanges the changes of two collections. */
void collection_swap(struct collection *one, struct collection *other);

/* Finds the newest change of a key, here or in state.db; row->id is 0 if the key was never used.
 * The row is as it is stored (value_ref.h), and valid until the next call. ERR_CORRUPT. */
MUST_USE enum err collection_find(const struct collection *collection, struct state_keys *keys,
                                  struct span key, struct state_key *row);

/* Decodes a row as it is stored. The change borrows from it, and may lack its data. ERR_CORRUPT. */
MUST_USE enum err collection_decode(const struct state_key *row, struct change *change);

/* A page of keys in the order of their bytes. */
struct collection_page {
    /* set by the caller */
    struct span after, prefix; /* only keys after this one; only those that begin so */
    uint64_t limit, bytes;
    struct query_timer *timer; /* may be NULL */
    struct value_reader *values;
    bool headers_only, outline, digests; /* as in the request scan_at */
    struct bytes *rows, *next;
    /* May be NULL. It can replace the newest row of each key; one with id 0 is left out. */
    enum err (*select)(void *owner, struct span key, struct state_key *row);
    void *owner;
    uint64_t deletions_above; /* `select` needs no deletion up to this id */
    bool shows_deletions;
    /* The result, with the rows in *rows. *next is a key with the prefix after which to continue,
     * or else `after`; a client must not learn any other key from it. */
    uint64_t count;
    bool at_end;
};
MUST_USE enum err collection_scan(const struct collection *collection, struct state_keys *keys,
                                  struct collection_page *page);

#endif
